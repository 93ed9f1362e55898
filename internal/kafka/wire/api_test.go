package wire

import "testing"

func TestAnAPIMustDeclareItsAccess(t *testing.T) {
	defer func() {
		if got := recover(); got != "wire: API 3 declares no Access" {
			t.Errorf("NewTable() panicked with %v; want a panic that API 3 declares no Access", got)
		}
	}()
	NewTable(API{Key: 3, Serve: func(*Request) {}})
}
