package actions

import "github.com/kalda/kalda/internal/access"

// CheckAdministrator says why a user may not add partitions, delete topics or change rights, even where
// actions are offered. None of those can simply be undone. An operator who has opened the other actions to
// visitors without a login has not thereby agreed to these.
func (g *Guard) CheckAdministrator(user *access.User) error {
	if hasLoggedIn := user.Name != ""; hasLoggedIn || g.AnonymousAdmin {
		return nil
	}
	return forbidden("Adding partitions, deleting topics and changing rights need a login. kalda.console.anonymous.admin.enable=true allows them without one.")
}
