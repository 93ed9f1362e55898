package acl

// Operation is what a principal does to a resource. The values are those of the protocol.
type Operation int8

// The operations. AnyOperation occurs only in filters, and All only in bindings and filters.
const (
	UnknownOperation Operation = iota
	AnyOperation
	All
	Read
	Write
	Create
	Delete
	Alter
	Describe
	ClusterAction
	DescribeConfigs
	AlterConfigs
	IdempotentWrite
	CreateTokens
	DescribeTokens
	TwoPhaseCommit
)

// ResourceType is a kind of resource. The values are those of the protocol.
type ResourceType int8

// The resource types. AnyResource occurs only in filters.
const (
	UnknownResource ResourceType = iota
	AnyResource
	Topic
	Group
	Cluster
	TransactionalID
	DelegationToken
	User
)

// PatternType says how a binding's name is compared with a resource's. The values are those of the protocol.
type PatternType int8

// The pattern types. AnyPattern and Match occur only in filters.
const (
	UnknownPattern PatternType = iota
	AnyPattern
	Match
	Literal
	Prefixed
)

// Permission says whether a binding allows or denies. The values are those of the protocol.
type Permission int8

// The permissions. AnyPermission occurs only in filters.
const (
	UnknownPermission Permission = iota
	AnyPermission
	Deny
	Allow
)

const (
	// ClusterName is the name of the only resource of type Cluster.
	ClusterName = "kafka-cluster"
	// Wildcard matches everything as a literal resource name, a host or a user's name.
	Wildcard = "*"
)

// Pattern selects the resources that a binding applies to.
type Pattern struct {
	Resource ResourceType
	Type     PatternType
	Name     string
}

// Entry is the part of a binding that says who may do what.
type Entry struct {
	Principal  string // Type:name
	Host       string // an address, a CIDR block or the wildcard
	Operation  Operation
	Permission Permission
}

// Binding is one ACL.
type Binding struct {
	Pattern
	Entry
}

func (o Operation) String() string {
	return enumName(o, "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION",
		"DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE", "CREATE_TOKENS", "DESCRIBE_TOKENS",
		"TWO_PHASE_COMMIT")
}

func (t ResourceType) String() string {
	return enumName(t, "TOPIC", "GROUP", "CLUSTER", "TRANSACTIONAL_ID", "DELEGATION_TOKEN", "USER")
}

func (t PatternType) String() string { return enumName(t, "MATCH", "LITERAL", "PREFIXED") }

func (p Permission) String() string { return enumName(p, "DENY", "ALLOW") }

// enumName names a value of one of the enumerations, which all begin with UNKNOWN and ANY.
func enumName[T ~int8](value T, rest ...string) string {
	switch {
	case value == 1:
		return "ANY"
	case value < 1 || int(value)-2 >= len(rest):
		return "UNKNOWN"
	}
	return rest[value-2]
}

// Operations returns the operations that have a meaning for resources of this type.
func (t ResourceType) Operations() []Operation {
	switch t {
	case Topic:
		return []Operation{Read, Write, Create, Delete, Alter, Describe, DescribeConfigs, AlterConfigs}
	case Group:
		return []Operation{Read, Delete, Describe, DescribeConfigs, AlterConfigs}
	case Cluster:
		return []Operation{Create, Alter, Describe, ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite}
	case TransactionalID:
		return []Operation{Write, Describe, TwoPhaseCommit}
	case DelegationToken:
		return []Operation{Describe}
	case User:
		return []Operation{CreateTokens, DescribeTokens}
	default:
		return nil
	}
}

// Implies reports whether the permission to do o includes the permission to do other.
func (o Operation) Implies(other Operation) bool {
	switch other {
	case Describe:
		return o == Read || o == Write || o == Delete || o == Alter
	case DescribeConfigs:
		return o == AlterConfigs
	default:
		return false
	}
}
