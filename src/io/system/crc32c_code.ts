/**
 * CRC-32C with the CPU's instruction, as listings: each line has the bytes of one instruction and its assembly text. To
 * check a listing, give its right column to `llvm-mc -show-encoding` (Intel syntax for x86-64, `-mattr=+crc` for ARM).
 *
 *   int32 update(int32 state, const uint8 *bytes, int32 start, int32 end)
 *
 * It reads bytes[start, end), writes no memory, and changes only registers that belong to the caller.
 */
import { sharedLibrary } from "./elf.ts";

/**
 * x86-64, System V convention; needs SSE4.2 and PCLMULQDQ. `crc32` has a latency of three cycles but can start every
 * cycle, so a block of 768 bytes is read as three independent thirds. The states of the first two are then advanced
 * over the bytes after them: a carry-less product with x^(8n - 33) modulo the polynomial, reduced by `crc32`, skips n
 * bytes.
 */
const UPDATE_X64 = `
  89 f8                         |         mov eax, edi                      // eax: the state
  89 d2                         |         mov edx, edx
  48 01 d6                      |         add rsi, rdx                      // rsi: the next byte
  29 d1                         |         sub ecx, edx                      // ecx: the bytes left
  ba 0c 3b 7e dd                |         mov edx, 0xdd7e3b0c               // n = 512
  66 0f 6e d2                   |         movd xmm2, edx
  ba 86 2b e0 b9                |         mov edx, 0xb9e02b86               // n = 256
  66 0f 6e da                   |         movd xmm3, edx
  eb 62                         |         jmp blocks
  31 d2                         | block:  xor edx, edx                      // the state of the second third
  31 ff                         |         xor edi, edi                      // and of the last
  4c 8d 86 00 01 00 00          |         lea r8, [rsi + 256]
  f2 48 0f 38 f1 06             | thirds: crc32 rax, qword ptr [rsi]
  f2 48 0f 38 f1 96 00 01 00 00 |         crc32 rdx, qword ptr [rsi + 256]
  f2 48 0f 38 f1 be 00 02 00 00 |         crc32 rdi, qword ptr [rsi + 512]
  48 83 c6 08                   |         add rsi, 8
  4c 39 c6                      |         cmp rsi, r8
  75 dd                         |         jne thirds
  66 0f 6e c0                   |         movd xmm0, eax                    // combine the three states
  66 0f 6e ca                   |         movd xmm1, edx
  66 0f 3a 44 c2 00             |         pclmulqdq xmm0, xmm2, 0
  66 0f 3a 44 cb 00             |         pclmulqdq xmm1, xmm3, 0
  66 0f ef c1                   |         pxor xmm0, xmm1
  66 48 0f 7e c2                |         movq rdx, xmm0
  31 c0                         |         xor eax, eax
  f2 48 0f 38 f1 c2             |         crc32 rax, rdx
  31 f8                         |         xor eax, edi
  48 81 c6 00 02 00 00          |         add rsi, 512
  81 e9 00 03 00 00             |         sub ecx, 768
  81 f9 00 03 00 00             | blocks: cmp ecx, 768
  73 96                         |         jae block
  eb 0d                         |         jmp eights
  f2 48 0f 38 f1 06             | eight:  crc32 rax, qword ptr [rsi]        // the rest, 8 bytes at a time
  48 83 c6 08                   |         add rsi, 8
  83 e9 08                      |         sub ecx, 8
  83 f9 08                      | eights: cmp ecx, 8
  73 ee                         |         jae eight
  eb 08                         |         jmp ones
  f2 0f 38 f0 06                | one:    crc32 eax, byte ptr [rsi]         // and then one at a time
  48 ff c6                      |         inc rsi
  83 e9 01                      | ones:   sub ecx, 1
  73 f3                         |         jae one
  c3                            |         ret
`;

/** int32 features(): the feature bits that CPUID leaf 1 has in ecx. */
const FEATURES_X64 = `
  53                            |         push rbx                          // cpuid changes it
  b8 01 00 00 00                |         mov eax, 1
  0f a2                         |         cpuid
  89 c8                         |         mov eax, ecx
  5b                            |         pop rbx
  c3                            |         ret
`;

/** ARMv8 with the CRC32 extension. The instruction's latency is one or two cycles there, so one stream is enough. */
const UPDATE_ARM64 = `
  21 40 22 8b                   |         add x1, x1, w2, uxtw              // x1: the next byte; w0: the state
  63 00 02 4b                   |         sub w3, w3, w2                    // w3: the bytes left
  04 00 00 14                   |         b eights
  22 84 40 f8                   | eight:  ldr x2, [x1], #8                  // 8 bytes at a time
  00 5c c2 9a                   |         crc32cx w0, w0, x2
  63 20 00 51                   |         sub w3, w3, #8
  7f 20 00 71                   | eights: cmp w3, #8
  82 ff ff 54                   |         b.hs eight
  03 00 00 14                   |         b ones
  22 14 40 38                   | one:    ldrb w2, [x1], #1                 // and then one at a time
  00 50 c2 1a                   |         crc32cb w0, w0, w2
  63 04 00 71                   | ones:   subs w3, w3, #1
  a2 ff ff 54                   |         b.hs one
  c0 03 5f d6                   |         ret
`;

/** Returns the shared library for a CPU, which exports `update` and `features`. On ARM, `features` is not called. */
export function crc32cLibrary(cpu: "x64" | "arm64"): Uint8Array {
  const update = codeOf(cpu === "x64" ? UPDATE_X64 : UPDATE_ARM64);
  return sharedLibrary(cpu, { update, features: cpu === "x64" ? codeOf(FEATURES_X64) : new Uint8Array() });
}

/** The machine code of a listing. */
function codeOf(listing: string): Uint8Array {
  const digits = listing.replace(/\|.*/g, "").trim().split(/\s+/);
  return Uint8Array.from(digits, (byte) => parseInt(byte, 16));
}
