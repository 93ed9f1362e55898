package record

// DelegationToken creates or replaces a delegation token. Principals have the form Type:name.
type DelegationToken struct {
	Owner, Requester string
	Renewers         []string
	IssueTime        int64 `dump:"issueTimestamp"`
	MaxTime          int64 `dump:"maxTimestamp"`
	ExpirationTime   int64 `dump:"expirationTimestamp"`
	TokenID          string
	Tags             []Tag
}

// Key returns the record's type.
func (*DelegationToken) Key() Key { return KeyDelegationToken }

// Latest returns the newest supported version.
func (*DelegationToken) Latest() int16 { return 0 }

func (r *DelegationToken) code(c *coder, _ int16) {
	c.string(&r.Owner)
	c.string(&r.Requester)
	codeArray(c, &r.Renewers, false, 1, c.string)
	c.int64(&r.IssueTime)
	c.int64(&r.MaxTime)
	c.int64(&r.ExpirationTime)
	c.string(&r.TokenID)
	c.tags(&r.Tags)
}

// UserScramCredential creates or replaces a SCRAM credential. Mechanism 1 is SHA-256 and 2 is SHA-512.
type UserScramCredential struct {
	Name                       string
	Mechanism                  int8
	Salt, StoredKey, ServerKey []byte
	Iterations                 int32
	Tags                       []Tag
}

// Key returns the record's type.
func (*UserScramCredential) Key() Key { return KeyUserScramCredential }

// Latest returns the newest supported version.
func (*UserScramCredential) Latest() int16 { return 0 }

func (r *UserScramCredential) code(c *coder, _ int16) {
	c.string(&r.Name)
	c.int8(&r.Mechanism)
	c.bytes(&r.Salt)
	c.bytes(&r.StoredKey)
	c.bytes(&r.ServerKey)
	c.int32(&r.Iterations)
	c.tags(&r.Tags)
}

// RemoveUserScram removes a SCRAM credential.
type RemoveUserScram struct {
	Name      string
	Mechanism int8
	Tags      []Tag
}

// Key returns the record's type.
func (*RemoveUserScram) Key() Key { return KeyRemoveUserScram }

// Latest returns the newest supported version.
func (*RemoveUserScram) Latest() int16 { return 0 }

func (r *RemoveUserScram) code(c *coder, _ int16) {
	c.string(&r.Name)
	c.int8(&r.Mechanism)
	c.tags(&r.Tags)
}

// QuotaEntity is one component of the entity that a quota applies to. A nil Name means the default entity.
type QuotaEntity struct {
	Type string  `dump:"entityType"`
	Name *string `dump:"entityName"`
	Tags []Tag
}

// ClientQuota sets or removes one quota of one entity.
type ClientQuota struct {
	Entity []QuotaEntity
	Name   string `dump:"key"`
	Value  float64
	Remove bool
	Tags   []Tag
}

// Key returns the record's type.
func (*ClientQuota) Key() Key { return KeyClientQuota }

// Latest returns the newest supported version.
func (*ClientQuota) Latest() int16 { return 0 }

func (r *ClientQuota) code(c *coder, _ int16) {
	codeArray(c, &r.Entity, false, 3, func(e *QuotaEntity) {
		c.string(&e.Type)
		c.nullableString(&e.Name)
		c.tags(&e.Tags)
	})
	c.string(&r.Name)
	c.float64(&r.Value)
	c.bool(&r.Remove)
	c.tags(&r.Tags)
}

// AccessControlEntry adds an ACL with the given id.
type AccessControlEntry struct {
	ID             UUID `dump:"id"`
	ResourceType   int8
	ResourceName   string
	PatternType    int8
	Principal      string
	Host           string
	Operation      int8
	PermissionType int8
	Tags           []Tag
}

// Key returns the record's type.
func (*AccessControlEntry) Key() Key { return KeyAccessControlEntry }

// Latest returns the newest supported version.
func (*AccessControlEntry) Latest() int16 { return 0 }

func (r *AccessControlEntry) code(c *coder, _ int16) {
	c.uuid(&r.ID)
	c.int8(&r.ResourceType)
	c.string(&r.ResourceName)
	c.int8(&r.PatternType)
	c.string(&r.Principal)
	c.string(&r.Host)
	c.int8(&r.Operation)
	c.int8(&r.PermissionType)
	c.tags(&r.Tags)
}

// RemoveAccessControlEntry removes an ACL.
type RemoveAccessControlEntry struct {
	ID   UUID `dump:"id"`
	Tags []Tag
}

// Key returns the record's type.
func (*RemoveAccessControlEntry) Key() Key { return KeyRemoveAccessControlEntry }

// Latest returns the newest supported version.
func (*RemoveAccessControlEntry) Latest() int16 { return 0 }

func (r *RemoveAccessControlEntry) code(c *coder, _ int16) {
	c.uuid(&r.ID)
	c.tags(&r.Tags)
}

// ZkMigrationState records the stage that a migration from ZooKeeper has reached.
type ZkMigrationState struct {
	State int8 `dump:"zkMigrationState"`
	Tags  []Tag
}

// Key returns the record's type.
func (*ZkMigrationState) Key() Key { return KeyZkMigrationState }

// Latest returns the newest supported version.
func (*ZkMigrationState) Latest() int16 { return 0 }

func (r *ZkMigrationState) code(c *coder, _ int16) {
	c.int8(&r.State)
	c.tags(&r.Tags)
}

// BeginTransaction opens a metadata transaction.
type BeginTransaction struct {
	Name *string `dump:",tagged"`
	Tags []Tag
}

// Key returns the record's type.
func (*BeginTransaction) Key() Key { return KeyBeginTransaction }

// Latest returns the newest supported version.
func (*BeginTransaction) Latest() int16 { return 0 }

func (r *BeginTransaction) code(c *coder, _ int16) {
	c.tags(&r.Tags, knownTag{0, r.Name != nil, func() { c.nullableString(&r.Name) }})
}

// EndTransaction makes a metadata transaction's records visible.
type EndTransaction struct{ Tags []Tag }

// Key returns the record's type.
func (*EndTransaction) Key() Key { return KeyEndTransaction }

// Latest returns the newest supported version.
func (*EndTransaction) Latest() int16 { return 0 }

func (r *EndTransaction) code(c *coder, _ int16) { c.tags(&r.Tags) }

// AbortTransaction drops a metadata transaction's records.
type AbortTransaction struct {
	Reason *string `dump:",tagged"`
	Tags   []Tag
}

// Key returns the record's type.
func (*AbortTransaction) Key() Key { return KeyAbortTransaction }

// Latest returns the newest supported version.
func (*AbortTransaction) Latest() int16 { return 0 }

func (r *AbortTransaction) code(c *coder, _ int16) {
	c.tags(&r.Tags, knownTag{0, r.Reason != nil, func() { c.nullableString(&r.Reason) }})
}

// RemoveDelegationToken removes a token.
type RemoveDelegationToken struct {
	TokenID string
	Tags    []Tag
}

// Key returns the record's type.
func (*RemoveDelegationToken) Key() Key { return KeyRemoveDelegationToken }

// Latest returns the newest supported version.
func (*RemoveDelegationToken) Latest() int16 { return 0 }

func (r *RemoveDelegationToken) code(c *coder, _ int16) {
	c.string(&r.TokenID)
	c.tags(&r.Tags)
}

// RegisterController replaces a controller's registration.
type RegisterController struct {
	ControllerID     NodeID
	IncarnationID    UUID
	ZkMigrationReady bool
	EndPoints        []EndPoint
	Features         []Feature
	Tags             []Tag
}

// Key returns the record's type.
func (*RegisterController) Key() Key { return KeyRegisterController }

// Latest returns the newest supported version.
func (*RegisterController) Latest() int16 { return 0 }

func (r *RegisterController) code(c *coder, _ int16) {
	c.node(&r.ControllerID)
	c.uuid(&r.IncarnationID)
	c.bool(&r.ZkMigrationReady)
	c.endPoints(&r.EndPoints)
	c.features(&r.Features)
	c.tags(&r.Tags)
}

// ClearELR empties the eligible leader replicas of a topic, or of all topics if the name is empty.
type ClearELR struct {
	TopicName string
	Tags      []Tag
}

// Key returns the record's type.
func (*ClearELR) Key() Key { return KeyClearELR }

// Latest returns the newest supported version.
func (*ClearELR) Latest() int16 { return 0 }

func (r *ClearELR) code(c *coder, _ int16) {
	c.string(&r.TopicName)
	c.tags(&r.Tags)
}

// UnregisterController removes a controller's registration.
type UnregisterController struct {
	ControllerID NodeID
	Tags         []Tag
}

// Key returns the record's type.
func (*UnregisterController) Key() Key { return KeyUnregisterController }

// Latest returns the newest supported version.
func (*UnregisterController) Latest() int16 { return 0 }

func (r *UnregisterController) code(c *coder, _ int16) {
	c.node(&r.ControllerID)
	c.tags(&r.Tags)
}
