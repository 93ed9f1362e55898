//go:build processes

package containers

import (
	"testing"

	"github.com/kalda/kalda/test/containers/engine"
	"github.com/kalda/kalda/test/suite"
)

func TestImage(t *testing.T) {
	e := suite.New(t)
	engine.Run(e, func(d *engine.Engine) {
		suite.Must(t, d.BuildImage("kalda-test", e.Kalda))
		_, err := d.Docker("run", "--rm", "--memory=128m", "kalda-test", "kalda", "version")
		suite.Must(t, err)
	})
}
