package admin

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/kalda/kalda/internal/format/principal"
	"github.com/kalda/kalda/internal/tool/cli"
	"github.com/kalda/kalda/internal/tool/java"
	"github.com/kalda/kalda/internal/tool/opt"
)

func tokenSpec() *opt.Spec {
	return &opt.Spec{
		About: "This tool helps to create, renew, expire, or describe delegation tokens.",
		Flags: []opt.Flag{
			opt.Value("bootstrap-server", "host:port,...", "REQUIRED: the brokers to connect to."),
			opt.Value("command-config", "file", "REQUIRED: properties file for the admin client, with its authentication settings."),
			{Name: "create", Help: "Create a token. Requires --max-life-time-period."},
			{Name: "renew", Help: "Renew a token. Requires --hmac and --renew-time-period."},
			{Name: "expire", Help: "Expire a token. Requires --hmac and --expiry-time-period."},
			{Name: "describe", Help: "List the tokens that you are authorized to describe."},
			cli.JSONFlag("describe"),
			opt.Values("owner-principal", "principal", "The owner of the new token, or of the tokens to list."),
			opt.Values("renewer-principal", "principal", "A principal, other than the owner, that may renew the new token. Repeatable."),
			opt.Value("max-life-time-period", "ms", "The maximum lifetime of the new token; -1 uses the server's limit."),
			opt.Value("renew-time-period", "ms", "How long from now the renewed token stays valid; -1 uses the server's default."),
			opt.Value("expiry-time-period", "ms", "The time until the token expires; -1 expires it immediately."),
			opt.Target("hmac", "base64", "The HMAC of the token to renew or expire."),
		},
	}
}

// DelegationTokens is kafka-delegation-tokens.
func DelegationTokens(env *cli.Env, args []string) int {
	spec := tokenSpec()
	o, exitCode := env.ParseArgs(spec, args)
	if o == nil {
		return exitCode
	}
	if err := checkTokenOptions(o); err != nil {
		return env.PrintUsageError(spec, err.Error())
	}
	switch {
	case o.Has("create"):
		return runWithCluster(env, o, createToken)
	case o.Has("renew"):
		return runWithCluster(env, o, renewToken)
	case o.Has("expire"):
		return runWithCluster(env, o, expireToken)
	}
	return runWithCluster(env, o, describeTokens)
}

func checkTokenOptions(o *opt.Options) error {
	const life, renew, expiry = "max-life-time-period", "renew-time-period", "expiry-time-period"
	required := []string{"bootstrap-server", "command-config"}
	switch {
	case o.Count("create", "renew", "expire", "describe") != 1:
		return errors.New("Command must include exactly one action: --create, --renew, --expire or --describe")
	case o.Has("create"):
		required = append(required, life)
	case o.Has("renew"):
		required = append(required, "hmac", renew)
	case o.Has("expire"):
		required = append(required, "hmac", expiry)
	}
	return cmp.Or(o.Require(required...),
		o.RejectWith("create", "hmac", renew, expiry),
		o.RejectWith("renew", "renewer-principal", life, expiry, "owner-principal"),
		o.RejectWith("expire", life, renew, "owner-principal"),
		o.RejectWith("describe", renew, life, "hmac", expiry))
}

func createToken(ctx context.Context, env *cli.Env, c *clusterClient, o *opt.Options) error {
	renewers, renewersErr := parsePrincipals(o, "renewer-principal")
	owners, ownersErr := parsePrincipals(o, "owner-principal")
	maxLifetimeMs, err := o.Int64("max-life-time-period", -1)
	if err = cmp.Or(renewersErr, ownersErr, err); err != nil {
		return err
	}
	fmt.Fprintf(env.Out, "Calling create token operation with renewers :%s , max-life-time-period :%d\n",
		cli.FormatList(renewers), maxLifetimeMs)
	req := &kmsg.CreateDelegationTokenRequest{MaxLifetimeMillis: maxLifetimeMs}
	if len(owners) > 1 {
		fmt.Fprintln(env.Err, "Warning: a token has one owner; only the first --owner-principal is used.")
	}
	if len(owners) > 0 {
		req.OwnerPrincipalType, req.OwnerPrincipalName = &owners[0].Type, &owners[0].Name
	}
	for _, p := range renewers {
		req.Renewers = append(req.Renewers,
			kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: p.Type, PrincipalName: p.Name})
	}
	t, err := req.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	if err := java.ErrorFor(t.ErrorCode, nil); err != nil {
		return err
	}
	detail := kmsg.DescribeDelegationTokenResponseTokenDetail{
		TokenID: t.TokenID, HMAC: t.HMAC, PrincipalType: t.PrincipalType, PrincipalName: t.PrincipalName,
		TokenRequesterPrincipalType: t.TokenRequesterPrincipalType,
		TokenRequesterPrincipalName: t.TokenRequesterPrincipalName,
		IssueTimestamp:              t.IssueTimestamp,
		ExpiryTimestamp:             t.ExpiryTimestamp,
		MaxTimestamp:                t.MaxTimestamp,
	}
	for _, r := range req.Renewers {
		detail.Renewers = append(detail.Renewers, kmsg.DescribeDelegationTokenResponseTokenDetailRenewer(r))
	}
	fmt.Fprintln(env.Out, "Created delegation token with tokenId :", t.TokenID)
	printTokens(env.Out, detail)
	return nil
}

// announceTokenChange prints which token is about to be renewed or expired, and returns the values of --hmac
// and of the option named periodOption. action is "renew" or "expire".
func announceTokenChange(
	out io.Writer, o *opt.Options, action, periodOption string,
) (hmac []byte, period int64, err error) {
	if period, err = o.Int64(periodOption, -1); err != nil {
		return nil, 0, err
	}
	text := o.ValueOr("hmac", "")
	fmt.Fprintf(out, "Calling %s token operation with hmac :%s , %s-time-period :%d\n",
		action, text, action, period)
	if hmac, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "=")); err != nil {
		return nil, 0, fmt.Errorf("--hmac is not valid Base64: %w", err)
	}
	return hmac, period, nil
}

func renewToken(ctx context.Context, env *cli.Env, c *clusterClient, o *opt.Options) error {
	hmac, period, err := announceTokenChange(env.Out, o, "renew", "renew-time-period")
	if err != nil {
		return err
	}
	resp, err := (&kmsg.RenewDelegationTokenRequest{HMAC: hmac, RenewTimeMillis: period}).RequestWith(ctx, c)
	if err != nil {
		return err
	}
	return reportTokenChange(env.Out, "renew", resp.ErrorCode, resp.ExpiryTimestamp)
}

func expireToken(ctx context.Context, env *cli.Env, c *clusterClient, o *opt.Options) error {
	hmac, period, err := announceTokenChange(env.Out, o, "expire", "expiry-time-period")
	if err != nil {
		return err
	}
	resp, err := (&kmsg.ExpireDelegationTokenRequest{HMAC: hmac, ExpiryPeriodMillis: period}).RequestWith(ctx, c)
	if err != nil {
		return err
	}
	return reportTokenChange(env.Out, "expire", resp.ErrorCode, resp.ExpiryTimestamp)
}

func reportTokenChange(out io.Writer, action string, code int16, expiry int64) error {
	if code == 0 {
		fmt.Fprintf(out, "Completed %s operation. New expiry date : %s\n", action, tokenDate(expiry))
	}
	return java.ErrorFor(code, nil)
}

func describeTokens(ctx context.Context, env *cli.Env, c *clusterClient, o *opt.Options) error {
	owners, err := parsePrincipals(o, "owner-principal")
	if err != nil {
		return err
	}
	req, subject := kmsg.NewPtrDescribeDelegationTokenRequest(), "current user."
	if len(owners) > 0 {
		subject = "owners: " + cli.FormatList(owners)
	}
	for _, p := range owners {
		req.Owners = append(req.Owners,
			kmsg.DescribeDelegationTokenRequestOwner{PrincipalType: p.Type, PrincipalName: p.Name})
	}
	fmt.Fprintln(env.Out, "Calling describe token operation for", subject)
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return err
	}
	if env.WantsJSON() {
		for _, token := range resp.TokenDetails {
			env.AddJSON(tokenJSON(&token))
		}
		return java.ErrorFor(resp.ErrorCode, nil)
	}
	if resp.ErrorCode == 0 {
		fmt.Fprintf(env.Out, "Total number of tokens : %d", len(resp.TokenDetails))
		printTokens(env.Out, resp.TokenDetails...)
	}
	return java.ErrorFor(resp.ErrorCode, nil)
}

func printTokens(out io.Writer, tokens ...kmsg.DescribeDelegationTokenResponseTokenDetail) {
	const row = "\n%-15s %-30s %-15s %-15s %-25s %-15s %-15s %-15s\n"
	fmt.Fprintf(out, row, "TOKENID", "HMAC", "OWNER", "REQUESTER", "RENEWERS",
		"ISSUEDATE", "EXPIRYDATE", "MAXDATE")
	for _, t := range tokens {
		var renewers []principal.Principal
		for _, r := range t.Renewers {
			renewers = append(renewers, principal.Principal{Type: r.PrincipalType, Name: r.PrincipalName})
		}
		fmt.Fprintf(out, row, t.TokenID, base64.StdEncoding.EncodeToString(t.HMAC),
			t.PrincipalType+":"+t.PrincipalName, t.TokenRequesterPrincipalType+":"+t.TokenRequesterPrincipalName,
			cli.FormatList(renewers), tokenDate(t.IssueTimestamp), tokenDate(t.ExpiryTimestamp),
			tokenDate(t.MaxTimestamp))
	}
}

func tokenDate(ms int64) string { return time.UnixMilli(ms).Format("2006-01-02T15:04") }
