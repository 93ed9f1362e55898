package broker

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/core/meta"
	"github.com/kalda/kalda/internal/format/kerr"
	"github.com/kalda/kalda/internal/kafka/authorizer"
	"github.com/kalda/kalda/internal/kafka/wire"
)

// securityAPIs returns the APIs that change ACLs and delegation tokens. The controller carries them out.
func (b *Broker) securityAPIs() []wire.API {
	tokens := authenticatedOnly{}
	return []wire.API{
		{Key: int16(kmsg.CreateACLs), Min: 1, Max: 3, Serve: b.forward, Access: authorizer.ByController},
		{Key: int16(kmsg.DeleteACLs), Min: 1, Max: 3, Serve: b.forward, Access: authorizer.ByController},
		{Key: int16(kmsg.CreateDelegationToken), Min: 1, Max: 3, Serve: b.forward, Access: tokens},
		{Key: int16(kmsg.RenewDelegationToken), Min: 1, Max: 2, Serve: b.forward, Access: tokens},
		{Key: int16(kmsg.ExpireDelegationToken), Min: 1, Max: 2, Serve: b.forward, Access: tokens},
	}
}

// authenticatedOnly is authorizer.ByController for token requests. Apache's controller relies on the broker
// to refuse those of anonymous clients.
type authenticatedOnly struct{}

// Admit implements wire.Access.
func (authenticatedOnly) Admit(r *wire.Request) bool {
	const code = int16(kerr.DelegationTokenRequestNotAllowed)
	switch who, key := r.Conn.Principal, kmsg.Key(r.Key); {
	case meta.MayUseTokenAPIs(who):
		return true
	case key == kmsg.RenewDelegationToken:
		r.Reply(&kmsg.RenewDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: -1})
	case key == kmsg.ExpireDelegationToken:
		r.Reply(&kmsg.ExpireDelegationTokenResponse{ErrorCode: code, ExpiryTimestamp: -1})
	default:
		r.Reply(&kmsg.CreateDelegationTokenResponse{
			ErrorCode: code, IssueTimestamp: -1, ExpiryTimestamp: -1, MaxTimestamp: -1,
			PrincipalType: who.Type, PrincipalName: who.Name,
			TokenRequesterPrincipalType: who.Type, TokenRequesterPrincipalName: who.Name,
		})
	}
	return false
}
