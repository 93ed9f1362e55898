package main

import "io"

// authorization runs the tests of test/acl with a live Apache node.
func (e *env) authorization(out io.Writer) error {
	libs, err := e.apache()
	if err != nil {
		return err
	}
	c := &checks{out: out}
	c.check("Apache and Kalda give the recorded answers", func() error {
		return e.sh(e.root, nil, "go", "test", "-count=1", "./test/acl", "-jars", libs)
	})
	return c.finish()
}
