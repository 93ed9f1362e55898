package container

import (
	"fmt"
	"os"
	"strings"

	"github.com/kalda/kalda/internal/security/jaas"
	"github.com/kalda/kalda/internal/tool/startscript"
)

// This file has the conventions that Bitnami's two images share.

// isYes parses a boolean variable. A value that is neither yes nor no is an error. Bitnami's scripts treat
// such a value, for example "yes" with its quotes, as no, and so could silently leave a security feature off.
func (e *environment) isYes(name string) (bool, error) {
	switch strings.ToLower(e.vars[name]) {
	case "yes", "true", "1":
		return true, nil
	case "no", "false", "0", "":
		return false, nil
	}
	return false, fmt.Errorf("%s must be yes or no, without quotes", name)
}

// readFileVariables sets each variable NAME in names to the content of the file whose path is in the variable
// NAME_FILE, if NAME_FILE is set.
func (e *environment) readFileVariables(names []string) error {
	for _, name := range names {
		path := e.vars[name+"_FILE"]
		if path == "" {
			continue
		}
		value, err := readSecretFile(path)
		if err != nil {
			return fmt.Errorf("%s_FILE must name a readable text file", name)
		}
		delete(e.vars, name+"_FILE")
		e.vars[name] = value
		if err := os.Setenv(name, value); err != nil {
			return fmt.Errorf("%s_FILE: %w", name, err)
		}
	}
	return nil
}

func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(",; \t\n", r) })
}

type account struct{ name, password string }

// parseAccounts pairs the list of users in one variable with the list of passwords in another.
func (e *environment) parseAccounts(usersVariable, passwordsVariable string) ([]account, error) {
	users, passwords := splitList(e.vars[usersVariable]), splitList(e.vars[passwordsVariable])
	if len(users) != len(passwords) || len(users) == 0 {
		return nil, fmt.Errorf("%s and %s must be lists of the same length, and not empty",
			usersVariable, passwordsVariable)
	}
	all := make([]account, len(users))
	for i := range users {
		all[i] = account{users[i], passwords[i]}
	}
	return all, nil
}

// jaasEntry returns a JAAS entry for a login module class. The entry logs in to other servers with the
// account own, unless own has no name, and accepts logins from the accounts in accepted.
func jaasEntry(class string, own account, accepted []account) string {
	quote := func(s string) string {
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`).Replace(s) + `"`
	}
	words := []string{class, "required"}
	if own.name != "" {
		words = append(words, "username="+quote(own.name), "password="+quote(own.password))
	}
	for _, a := range accepted {
		words = append(words, quote("user_"+a.name)+"="+quote(a.password))
	}
	return strings.Join(words, " ") + ";"
}

// hasJAASFileFlag reports whether any of the variables that hold a Kafka node's JVM flags names a JAAS file.
func (e *environment) hasJAASFileFlag() bool {
	java, _ := startscript.KafkaServerStart.Read(e.getenv) // The server reports an error.
	return java.Properties()[jaas.ConfigProperty] != ""
}

// useJAASFile appends the JVM flag that names the JAAS file at path to an environment variable.
func (e *environment) useJAASFile(variable, path string) error {
	return e.addJVMFlags(variable, `"-D`+jaas.ConfigProperty+"="+path+`"`)
}
