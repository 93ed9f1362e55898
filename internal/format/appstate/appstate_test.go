package appstate

import (
	"slices"
	"testing"
)

func TestLines(t *testing.T) {
	quota := Setting{Entity: Entity{{Type: "client-id"}, {Type: "user", Name: new("a\n")}}, Key: "k", Value: "1"}
	got := Lines([]Note{{"users", "b"}, {"users", "a"}, {"users", "b"}, {What: "any"}, quota.Note("quotas")})
	want := []string{"any", `quotas: k="1" of default client-id with user "a\n"`, "users: a, b"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}

func TestEntity(t *testing.T) {
	group, everyone := Entity{{Type: TypeGroup, Name: new("g")}}, Entity{{Type: "user"}}
	if group.Group() != "g" || group.IsDefault() || everyone.Group() != "" || !everyone.IsDefault() {
		t.Error("a group and the default user are not told apart")
	}
}
