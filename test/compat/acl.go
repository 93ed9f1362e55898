package main

import "io"

// authorization runs the tests of package acl with a live Apache node.
func (e *env) authorization(out io.Writer) error {
	libs, err := e.apache()
	if err != nil {
		return err
	}
	c := &checks{out: out}
	c.check("Apache and Kalda give the recorded answers", func() error {
		return e.sh(e.here("acl"), nil, "go", "test", "-count=1", ".", "-jars", libs)
	})
	return c.finish()
}
