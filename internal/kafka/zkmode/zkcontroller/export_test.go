package zkcontroller

// CutAfterEveryWrite makes the multis as small as they may be, so that a test can crash between any two.
func (c *Controller) CutAfterEveryWrite() { c.multiOps = 1 }
