package balancer

import (
	"context"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/balance"
)

func TestABrokerThatIsDownKeepsNoOtherCordoned(t *testing.T) {
	var altered []int32
	b := New(func(_ context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
		altered = append(altered, broker)
		return req.ResponseKind(), nil
	}, Events{Notice: func(string) {}})
	view := &View{Brokers: []balance.Broker{{ID: 2}, {ID: 3, Down: true}, {ID: 4}}}
	lifted := map[int32]bool{}
	err := b.liftCordons(t.Context(), view, []int32{3, 4}, lifted)
	if err == nil || !slices.Equal(altered, []int32{4}) {
		t.Errorf("while 3 is down: uncordoned %v, %v", altered, err)
	}
	view.Brokers[1].Down = false
	err = b.liftCordons(t.Context(), view, []int32{3, 4}, lifted)
	if err != nil || !slices.Equal(altered, []int32{4, 3}) {
		t.Errorf("after its return: uncordoned %v, %v", altered, err)
	}
}
