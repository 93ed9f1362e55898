package wire

import "testing"

func TestAnAPIMustDeclareItsAccess(t *testing.T) {
	defer func() {
		if got := recover(); got != "wire: API 3 declares no Access" {
			t.Errorf("got %v", got)
		}
	}()
	NewTable(API{Key: 3, Serve: func(*Request) {}})
}
