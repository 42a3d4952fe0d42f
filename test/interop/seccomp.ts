/**
 * The start of a Python program that confines itself before it executes another. `refuse(call, argument, mask, value, errno)`
 * makes a system call of x86-64 fail if the masked argument has the value.
 */
export const SECCOMP = `
import ctypes, os, struct, sys
libc = ctypes.CDLL(None)
load, equal, give, allow = 0x20, 0x15, 6, 0x7fff0000
def install(steps):
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps + [(give, 0, 0, allow)]))
    libc.prctl(38, 1, 0, 0, 0)
    assert libc.prctl(22, 2, struct.pack("HP", len(steps) + 1, ctypes.addressof(code)), 0, 0) == 0
def refuse(call, argument, mask, value, errno):
    install([(load, 0, 0, 0), (equal, 0, 4, call), (load, 0, 0, 16 + 8 * argument), (0x54, 0, 0, mask),
             (equal, 0, 1, value), (give, 0, 0, 0x50000 | errno)])
`;
