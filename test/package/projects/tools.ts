/** The tools and compiler options of a project as `nest new` creates it, with Vue and React added. */

const COMMON_TOOLS = [
  ...["typescript@5.9.3", "ts-jest@29.4.15", "@types/node@22.20.8", "@types/jest@30.0.0", "@bufbuild/protobuf@2.17.0"],
  ...["@nestjs/core@11.2.14", "@nestjs/common@11.2.14", "vue@3.5.48", "react-dom@19.3.1", "esbuild@0.28.2"],
];
const COMMON_OPTIONS = {
  declaration: true,
  emitDecoratorMetadata: true,
  experimentalDecorators: true,
  skipLibCheck: true,
  outDir: "dist",
};

export interface Template {
  readonly tools: readonly [string, ...string[]];
  readonly compilerOptions: object;
}

export const TEMPLATES: Readonly<Record<string, Template>> = {
  "NestJS 10": {
    tools: ["jest@29.7.0", "jest-environment-jsdom@29.7.0", ...COMMON_TOOLS],
    compilerOptions: { ...COMMON_OPTIONS, module: "commonjs", target: "ES2021" },
  },
  "NestJS 11": {
    tools: ["jest@30.5.2", "jest-environment-jsdom@30.5.2", ...COMMON_TOOLS],
    compilerOptions: { ...COMMON_OPTIONS, module: "nodenext", target: "ES2023", isolatedModules: true, strict: true },
  },
};
