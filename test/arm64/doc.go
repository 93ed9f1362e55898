// Package arm64 runs the build for linux/arm64 under QEMU's user-mode emulator. It is the suite arm64 of
// test/run, for an amd64 machine. It calls the emulator explicitly, so binfmt_misc needs no entry.
//
// The emulator checks arm64's instructions and system calls, such as those for checksums, codecs and direct
// I/O. It keeps the host's page size and stronger memory ordering, so it cannot replace a real processor.
package arm64
