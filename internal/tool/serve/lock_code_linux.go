package serve

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// mlockOnFault is MLOCK_ONFAULT: a page is locked when it is first used, so the process does not grow.
const mlockOnFault = 1

// lockCode keeps the pages of the binary that have been used in memory. Bulk writes can otherwise evict them,
// and reading one back from a saturated disk stalls the node for longer than its timeouts. It needs
// CAP_IPC_LOCK, or a limit on locked memory of the binary's size.
func lockCode() error {
	mappings, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return err
	}
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(mappings)) {
		if !strings.HasSuffix(line, " "+binary+"\n") {
			continue
		}
		var start, end uintptr
		if _, err := fmt.Sscanf(line, "%x-%x", &start, &end); err != nil {
			return err
		}
		if _, _, errno := unix.Syscall(unix.SYS_MLOCK2, start, end-start, mlockOnFault); errno != 0 {
			return errno
		}
	}
	return nil
}
