//go:build processes

package parsers

import (
	"strings"

	"github.com/kalda/kalda/internal/kafka/authn"
	"github.com/kalda/kalda/internal/security/kerberos"
)

const (
	noUser    = "(no user)"
	ruleTypos = `()[]\$/,^?*+{}|- `
)

func (g *generator) name() string {
	return g.pick("app", "App1", "ADMİN", "kafka-1.a", "\u212aafka", "maß", "a b", "٣", "x_y", "ΣΑΣ", "app\u0085")
}

func (g *generator) atoms() string {
	return g.repeat(1, 2, "", func() string {
		return g.pick(".", ".", "[^,]", "[^,]", `\w`, `\d`, `\S`, "[a-z]", "[a-zA-Z0-9.-]", `\p{Alpha}`, `\p{Lower}`, `\p{L}`,
			`\p{Lu}`, `[\w&&[^0-9]]`, `[^\W\d]`, "k", `\Qa.\E`, `\x41`, `\h`) +
			g.pick("*", "*", "+", "*?", "+?", "*+", "{1,4}", "?")
	})
}

func (g *generator) group(name string) string {
	return g.pick("(", "(", "(", "(?<"+name+">", "(?:", "(?i:", "((?!x)") + g.atoms() + g.pick(")", ")", ")?", "|.*)")
}

func (g *generator) replacement(more ...string) string {
	return g.repeat(1, 2, "", func() string {
		return g.pick(append(more, "$1", "$1", "$1", "$2", "$0", "$3", "$12", "${cn}", "user", `\$`, "-")...)
	})
}

func (g *generator) mappingRules() question {
	meant := g.repeat(1, 3, g.pick(",", ", ", " ,\n", ",,"), func() string {
		if g.IntN(8) == 0 {
			return "DEFAULT"
		}
		return "RULE:" + g.pick("", "", "^", "(?i)", "(?iu)", "(?s)^", "(?m)^") + g.pick("CN=", "CN=", "[Cc][Nn]=", "cn=") +
			g.group("cn") + g.pick(",OU="+g.group("ou"), "") + g.pick(".*", ".*$", ",.*?", ".*?$") + "/" +
			g.replacement("@", `\/`) + "/" + g.pick("", "L", "U")
	})
	rules := g.mistype(meant, ruleTypos)
	subject := "CN=" + g.name() + ",OU=" + g.name() + g.pick("", ",O=a/b")
	q := question{fields: []string{"mapping", rules, subject}, kalda: refused}
	if parsed, err := authn.ParseMappingRules(rules); err == nil {
		if q.kalda, err = parsed.User(subject); err != nil {
			q.kalda = noUser
		}
	}
	// Java lets a few mistakes pass, such as a reference to no group, or a missing comma at the end of a line.
	q.accept = func(string) bool { return q.kalda == refused && rules != meant }
	return q
}

func (g *generator) kerberosRules() question {
	list := strings.Split(g.repeat(1, 3, "\x00", func() string {
		if g.IntN(8) == 0 {
			return "DEFAULT"
		}
		return "RULE:[" + g.pick("1:$1", "1:$1@$0", "2:$1", "2:$2@$0", "2:$1;$2") + "]" +
			g.pick("", "(.*)", "()", "("+g.atoms()+")", "("+g.atoms()+"@.*)") +
			g.pick("", "s/@.*//", "s//x/", "s/"+g.group("cn")+g.pick("", "@.*", g.group("ou"))+"/"+g.replacement()+"/"+g.pick("", "g")) +
			g.pick("", "/L", "/U", "L")
	}), "\x00")
	principal := g.name() + g.pick("", "/host.a") + g.pick("@HOME", "@OTHER")
	q := question{fields: append([]string{"kerberos", principal}, list...), kalda: refused}
	if parsed, err := kerberos.ParseRules(list, "HOME"); err == nil {
		if q.kalda, err = parsed.ShortName(principal); err != nil {
			q.kalda = noUser
		}
	}
	q.accept = func(java string) bool { return java == "" && q.kalda == noUser } // Kalda has no nameless user.
	return q
}
