/**
 * A container image: the executable and the few system libraries that it needs, in one layer. An archive of this kind is
 * some JSON around a tar file, so neither a daemon nor root is needed. Docker, Podman, containerd, skopeo and crane
 * read it.
 */

import { $ } from "bun";
import { hash } from "node:crypto";
import { chmod, copyFile, mkdir, readdir, readFile, rm, symlink, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { compress, packFolder } from "./archive.ts";

/** Debian's cross-compilation packages of glibc, which any Debian machine can download, whatever its CPU. */
const GLIBC: Readonly<Record<string, { package: string; folder: string; loader: string }>> = {
  amd64: { package: "libc6-amd64-cross", folder: "usr/x86_64-linux-gnu/lib", loader: "ld-linux-x86-64.so.2" },
  arm64: { package: "libc6-arm64-cross", folder: "usr/aarch64-linux-gnu/lib", loader: "ld-linux-aarch64.so.1" },
};
const CA_PACKAGE = "ca-certificates";
const LIBRARIES = ["libc.so.6", "libdl.so.2", "libm.so.6", "libpthread.so.0", "libresolv.so.2", "librt.so.1"];
/** The library for CRC-32C needs GCC's runtime library. */
const LIBGCC = "libgcc_s.so.1";
/** The user "nobody". */
const USER = 65534;
/** The image links these names to the executable, because charts and manifests for etcd run them. */
const OTHER_NAMES = ["etcd", "etcdctl", "etcdutl"];

/** Without arguments the server listens on the container's client port. */
const DEFAULT_ARGS = ["--listen-client-urls=http://0.0.0.0:2379", "--advertise-client-urls=http://localhost:2379"];
/** The working directory of etcd's image. */
const ETCD_DIRECTORY = "/var/lib/etcd";
const PATH = "PATH=/usr/local/bin";

/**
 * The two images have the same files but different users: Kubernetes' `runAsNonRoot` rejects an image that runs as
 * root, whereas access to kubeadm's files needs root.
 */
const VARIANTS = [
  {
    suffix: "",
    config: {
      User: `${USER}:${USER}`,
      // The KEELSON_IMAGE variables tell server/container.ts the image's default arguments and etcd's directory.
      Env: [PATH, `KEELSON_IMAGE_ARGS=${DEFAULT_ARGS.join(" ")}`, `KEELSON_IMAGE_VOLUME=${ETCD_DIRECTORY}`],
      Entrypoint: ["/usr/local/bin/keelson"],
      Cmd: DEFAULT_ARGS,
      Volumes: { "/data": {} },
      WorkingDir: "/data",
    },
  },
  // This variant is configured like etcd's own image.
  { suffix: "-etcd", config: { User: "0", Env: [PATH], Cmd: ["/usr/local/bin/etcd"], WorkingDir: ETCD_DIRECTORY } },
];

interface Layer {
  readonly compressed: Uint8Array;
  /** The digest of the uncompressed tar file. */
  readonly digest: string;
}

interface Image {
  readonly tag: string;
  readonly architecture: string;
  readonly date: Date;
  readonly config: object;
  readonly layer: Layer;
}

/** The Debian packages from which an image takes files. */
export function imagePackages(architecture: string): string[] {
  return [GLIBC[architecture].package, libgccPackage(architecture), CA_PACKAGE];
}

function libgccPackage(architecture: string): string {
  return `libgcc-s1-${architecture}-cross`;
}

/**
 * Writes one archive per variant to `output`. `folder` has the executable and the licences, `packages` the .deb files
 * of `imagePackages`.
 */
export async function makeImages(
  folder: string,
  packages: string,
  output: string,
  version: string,
  architecture: string,
  date: Date,
): Promise<void> {
  const work = resolve(`${folder}.image`);
  const root = join(work, "root");
  await mkdir(root, { recursive: true });
  await fillRoot(folder, root);
  for (const name of imagePackages(architecture)) await $`dpkg-deb -x ${name}_*.deb ${join(work, name)}`.cwd(packages);
  await addGlibc(work, root, architecture);
  await addLibgcc(work, root, architecture);
  await addCaBundle(work, root);
  const layerFile = await packFolder(root, ".", join(work, "layer.tar"), date);
  const digest = `sha256:${hash("sha256", await readFile(layerFile))}`;
  await compress(layerFile);
  const layer = { compressed: await readFile(`${layerFile}.gz`), digest };
  for (const { suffix, config } of VARIANTS) {
    const tag = version + suffix;
    await writeLayout(join(work, tag), { tag, architecture, date, config, layer });
    await packFolder(join(work, tag), ".", resolve(output, `keelson-${tag}-image-${architecture}.tar`), date);
  }
  await rm(work, { recursive: true });
}

/** An OCI image layout, which is also an archive of `docker save`. */
async function writeLayout(folder: string, image: Image): Promise<void> {
  const { tag, architecture } = image;
  const created = image.date.toISOString();
  await mkdir(join(folder, "blobs/sha256"), { recursive: true });
  const addBlob = async (mediaType: string, contents: Uint8Array) => {
    const digest = `sha256:${hash("sha256", contents)}`;
    await writeFile(join(folder, blobPath(digest)), contents);
    return { mediaType, digest, size: contents.length };
  };
  const addJson = (mediaType: string, value: object) => addBlob(mediaType, Buffer.from(JSON.stringify(value)));

  const layer = await addBlob("application/vnd.oci.image.layer.v1.tar+gzip", image.layer.compressed);
  const config = await addJson("application/vnd.oci.image.config.v1+json", {
    created,
    architecture,
    os: "linux",
    config: { ...image.config, ExposedPorts: { "2379/tcp": {}, "2380/tcp": {} } },
    rootfs: { type: "layers", diff_ids: [image.layer.digest] },
    history: [{ created, created_by: "npm run release" }],
  });
  const mediaType = "application/vnd.oci.image.manifest.v1+json";
  const manifest = await addJson(mediaType, { schemaVersion: 2, mediaType, config, layers: [layer] });
  const annotations = {
    // containerd and Podman take the name from this annotation. The kubelet looks for "keelson:TAG" under the full
    // name.
    "io.containerd.image.name": `docker.io/library/keelson:${tag}`,
    "org.opencontainers.image.ref.name": tag,
  };
  const files = {
    "oci-layout": { imageLayoutVersion: "1.0.0" },
    "index.json": {
      schemaVersion: 2,
      mediaType: "application/vnd.oci.image.index.v1+json",
      manifests: [{ ...manifest, platform: { architecture, os: "linux" }, annotations }],
    },
    // Docker before version 25 reads only manifest.json, not the OCI index.
    "manifest.json": [{
      Config: blobPath(config.digest),
      RepoTags: [`keelson:${tag}`],
      Layers: [blobPath(layer.digest)],
    }],
  };
  for (const [name, value] of Object.entries(files)) await writeFile(join(folder, name), JSON.stringify(value));
}

async function fillRoot(folder: string, root: string): Promise<void> {
  const programs = join(root, "usr/local/bin");
  const documents = join(root, "usr/share/doc/keelson");
  for (const each of [programs, documents, join(root, "etc")]) await mkdir(each, { recursive: true });
  await copyFile(join(folder, "keelson"), join(programs, "keelson"));
  for (const name of OTHER_NAMES) await symlink("keelson", join(programs, name));
  for (const name of ["LICENSE", "THIRD-PARTY-LICENSES.md"]) await copyFile(join(folder, name), join(documents, name));
  await writeFile(join(root, "etc/passwd"), `root:x:0:0::/:/\nnobody:x:${USER}:${USER}::/:/\n`);
  await writeFile(join(root, "etc/group"), `root:x:0:\nnobody:x:${USER}:\n`);
  await writeFile(join(root, "etc/nsswitch.conf"), "hosts: files dns\n");
  // These folders must be writable by any user that the container runs as.
  for (const name of ["data", "tmp", ETCD_DIRECTORY, "var/etcd"]) {
    await mkdir(join(root, name), { recursive: true });
    await chmod(join(root, name), 0o1777);
  }
}

async function addGlibc(work: string, root: string, architecture: string): Promise<void> {
  const glibc = GLIBC[architecture];
  const unpacked = join(work, glibc.package);
  await mkdir(join(root, "lib"));
  for (const name of [glibc.loader, ...LIBRARIES]) {
    await copyFile(join(unpacked, glibc.folder, name), join(root, "lib", name));
    await chmod(join(root, "lib", name), 0o755);
  }
  if (architecture === "amd64") await symlink("lib", join(root, "lib64"));
  await addCopyright(unpacked, glibc.package, root);
}

async function addLibgcc(work: string, root: string, architecture: string): Promise<void> {
  const library = join(root, "lib", LIBGCC);
  await copyFile(join(work, libgccPackage(architecture), GLIBC[architecture].folder, LIBGCC), library);
  await chmod(library, 0o755);
  // The cross-compilation package only links to its notice. Every Debian system has it from its own libgcc.
  await addCopyright("/", "libgcc-s1", root);
}

/**
 * Adds Mozilla's CAs, for object stores, identity providers and discovery. The build machine's own CAs are never used,
 * since they may be private.
 */
async function addCaBundle(work: string, root: string): Promise<void> {
  const folder = join(work, CA_PACKAGE, "usr/share/ca-certificates/mozilla");
  const names = (await readdir(folder)).sort();
  const certificates = await Promise.all(names.map((name) => readFile(join(folder, name), "utf8")));
  await mkdir(join(root, "etc/ssl/certs"), { recursive: true });
  const bundle = certificates.map((text) => `${text.trim()}\n`).join("");
  await writeFile(join(root, "etc/ssl/certs/ca-certificates.crt"), bundle);
  await addCopyright(join(work, CA_PACKAGE), CA_PACKAGE, root);
}

/** Adds the copyright notice of the Debian package `name`, whose files are below `unpacked`, to the image. */
async function addCopyright(unpacked: string, name: string, root: string): Promise<void> {
  const documents = join("usr/share/doc", name);
  await mkdir(join(root, documents));
  await copyFile(join(unpacked, documents, "copyright"), join(root, documents, "copyright"));
}

function blobPath(digest: string): string {
  return `blobs/${digest.replace(":", "/")}`;
}
