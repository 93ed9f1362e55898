package launch

import "syscall"

// childAttributes also has the kernel kill the child if this process dies before it can clean up.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
