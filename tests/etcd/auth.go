package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"math/rand/v2"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protopath"
	"google.golang.org/protobuf/reflect/protorange"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// etcd_differential_test.py lists the intended differences, which these requests avoid.
var (
	limitedUsers = []string{"alice", "bob", "carol@example.com"} // they never get the role root
	allUsers     = append([]string{"root", "deputy"}, limitedUsers...)
	allRoles     = []string{"root", "alice", "red", "green", "blue/1"}
	passwords    = []string{"secret", "Secret", "secret ", "p\u00e4ss:w\u00f6rd"}
	authMethods  = pb.File_rpc_proto.Services().ByName("Auth").Methods()
)

func sendToAuth(ctx context.Context, server *grpc.ClientConn, request proto.Message) (response, error) {
	for i := range authMethods.Len() {
		if method := authMethods.Get(i); method.Input() == request.ProtoReflect().Descriptor() {
			reply := must(protoregistry.GlobalTypes.FindMessageByName(method.Output().FullName())).New().Interface()
			return reply.(response), server.Invoke(ctx, "/etcdserverpb.Auth/"+string(method.Name()), request, reply)
		}
	}
	panic(request)
}

func refusesLogin(err error) bool {
	return errors.Is(err, rpctypes.ErrGRPCUserEmpty) || errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken)
}

// Returns nil unless the watch was cancelled for lack of a valid login.
func loginErrorOf(watch *pb.WatchResponse) error {
	for _, err := range []error{rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCInvalidAuthToken} {
		if watch.GetCancelReason() == err.Error() {
			return err
		}
	}
	return nil
}

func isKeyRequest(request proto.Message) bool {
	switch request.(type) {
	case *pb.RangeRequest, *pb.PutRequest, *pb.DeleteRangeRequest, *pb.TxnRequest, *pb.WatchCreateRequest:
		return true
	}
	return false
}

func isEmptyRange(key, end []byte) bool {
	return len(end) > 0 && string(end) != "\x00" && bytes.Compare(key, end) >= 0
}

// Turns each empty range, at any depth, into its first key.
func replaceEmptyRanges(request proto.Message) {
	type keyRange interface {
		GetKey() []byte
		GetRangeEnd() []byte
	}
	check(protorange.Range(request.ProtoReflect(), func(path protopath.Values) error {
		if part, ok := path.Index(-1).Value.Interface().(protoreflect.Message); ok {
			if r, ok := part.Interface().(keyRange); ok && isEmptyRange(r.GetKey(), r.GetRangeEnd()) {
				part.Clear(part.Descriptor().Fields().ByName("range_end"))
			}
		}
		return nil
	}))
}

// Removes the header and the revision from a response of Auth, and keeps only whether it has a token.
func dropAuthDetails(message proto.Message) {
	reflected := message.ProtoReflect()
	for i := range authMethods.Len() {
		if output := authMethods.Get(i).Output(); output == reflected.Descriptor() {
			reflected.Clear(output.Fields().ByName("header"))
		}
	}
	switch m := message.(type) {
	case *pb.AuthStatusResponse:
		m.AuthRevision = 0
	case *pb.AuthenticateResponse:
		if m.Token != "" {
			m.Token = "a token"
		}
	}
}

// Sends requests as random users. It remembers just enough to log in; etcd decides what the outcomes must be.
type authRun struct {
	generator
	enabled   bool
	passwords map[string]string            // by user
	sessions  map[string]caller            // by user; a revoked one stays until it is refused
	revoked   map[string]bool              // by user: whether its session's token is no longer valid
	rangeEnds map[string]map[string][]byte // by role and key, so that no role has two ranges with the same key
}

func (a *authRun) call(from caller, request proto.Message) {
	switch {
	case !a.enabled:
		from.kind = "disabled: "
	case from.name == "":
		from.kind = "anonymous: "
	case slices.Contains(limitedUsers, from.name):
		from.kind = "limited: "
	default:
		from.kind = from.name + ": "
	}
	if a.enabled && from.name != "root" && isKeyRequest(request) {
		replaceEmptyRanges(request)
	}
	want, got, err := a.servers.callAs(from, request)
	if errors.Is(err, rpctypes.ErrGRPCInvalidAuthToken) {
		delete(a.sessions, from.name)
	}
	if err != nil {
		return
	}
	switch r := request.(type) {
	case *pb.AuthenticateRequest:
		a.revoked[r.Name] = false
		a.sessions[r.Name] = caller{name: r.Name, etcdToken: want.(*pb.AuthenticateResponse).Token,
			troupeToken: got.(*pb.AuthenticateResponse).Token}
	case *pb.AuthEnableRequest:
		if !a.enabled {
			clear(a.sessions)
		}
		a.enabled = true
	case *pb.AuthDisableRequest:
		a.enabled = false
	case *pb.AuthUserAddRequest:
		a.passwords[r.Name] = r.Password
	case *pb.AuthUserChangePasswordRequest:
		a.passwords[r.Name] = passwordOf(r)
		a.revoked[r.Name] = true
	case *pb.AuthUserDeleteRequest:
		delete(a.passwords, r.Name)
		a.revoked[r.Name] = true
	case *pb.AuthRoleDeleteRequest:
		delete(a.rangeEnds, r.Role)
	}
}

// Logs in if necessary. A user that cannot log in is anonymous.
func (a *authRun) as(user string) caller {
	if !a.enabled && a.revoked[user] {
		return caller{}
	}
	if _, loggedIn := a.sessions[user]; !loggedIn && a.enabled && a.passwords[user] != "" {
		a.call(caller{}, &pb.AuthenticateRequest{Name: user, Password: a.passwords[user]})
		if _, loggedIn = a.sessions[user]; !loggedIn {
			// It was added without a password, and cannot get one.
			delete(a.passwords, user)
		}
	}
	return a.sessions[user]
}

func (a *authRun) anybody() caller {
	switch percent := a.IntN(100); {
	case percent < 6:
		return caller{}
	case percent < 8:
		return caller{name: "forger", etcdToken: "nonsense.1", troupeToken: "nonsense.1"}
	case percent < 25:
		return a.as(pick(a.Rand, "root", "deputy"))
	}
	return a.as(pick(a.Rand, limitedUsers...))
}

func (a *authRun) mostlyRoot() caller {
	if a.oneIn(3) {
		return a.anybody()
	}
	return a.as("root")
}

// Rarely empty.
func (a *authRun) name(names []string) string {
	if a.oneIn(50) {
		return ""
	}
	return pick(a.Rand, names...)
}

func (a *authRun) user() string     { return a.name(allUsers) }
func (a *authRun) role() string     { return a.name(allRoles) }
func (a *authRun) password() string { return pick(a.Rand, passwords...) }

func (a *authRun) addUser(name string) *pb.AuthUserAddRequest {
	if name != "root" && a.oneIn(10) {
		return &pb.AuthUserAddRequest{Name: name, Options: &authpb.UserAddOptions{NoPassword: true}}
	}
	return &pb.AuthUserAddRequest{Name: name, Password: a.password(), Options: sometimes(a.generator, 2, &authpb.UserAddOptions{})}
}

func (a *authRun) changePassword() *pb.AuthUserChangePasswordRequest {
	if a.oneIn(3) {
		hash := must(bcrypt.GenerateFromPassword([]byte(a.password()), bcrypt.MinCost))
		return &pb.AuthUserChangePasswordRequest{Name: a.user(), HashedPassword: base64.StdEncoding.EncodeToString(hash)}
	}
	change := &pb.AuthUserChangePasswordRequest{Name: a.user(), Password: a.password()}
	for change.Password == a.passwords[change.Name] {
		change.Password = a.password()
	}
	return change
}

func passwordOf(change *pb.AuthUserChangePasswordRequest) string {
	hash := must(base64.StdEncoding.DecodeString(change.HashedPassword))
	for _, password := range passwords {
		if bcrypt.CompareHashAndPassword(hash, []byte(password)) == nil {
			return password
		}
	}
	return change.Password
}

func (a *authRun) grantRole() *pb.AuthUserGrantRoleRequest {
	grant := &pb.AuthUserGrantRoleRequest{User: a.user(), Role: a.role()}
	if grant.Role == "root" && slices.Contains(limitedUsers, grant.User) {
		grant.User = "deputy"
	}
	return grant
}

// A range that the role may have. Some are invalid.
func (a *authRun) rangeOf(role string) (key, end []byte) {
	key, end = a.key(), a.rangeEnd()
	if isEmptyRange(key, end) {
		if a.oneIn(3) || bytes.Equal(key, end) {
			return key, end
		}
		key, end = end, key
	}
	if a.rangeEnds[role] == nil {
		a.rangeEnds[role] = map[string][]byte{}
	}
	if _, known := a.rangeEnds[role][string(key)]; !known {
		a.rangeEnds[role][string(key)] = end
	}
	return key, a.rangeEnds[role][string(key)]
}

func (a *authRun) grantPermission() *pb.AuthRoleGrantPermissionRequest {
	grant := &pb.AuthRoleGrantPermissionRequest{Name: a.role()}
	if !a.oneIn(50) {
		grant.Perm = &authpb.Permission{PermType: authpb.Permission_Type(a.IntN(3))}
		grant.Perm.Key, grant.Perm.RangeEnd = a.rangeOf(grant.Name)
	}
	return grant
}

func (a *authRun) revokePermission() *pb.AuthRoleRevokePermissionRequest {
	revoke := &pb.AuthRoleRevokePermissionRequest{Role: a.role()}
	revoke.Key, revoke.RangeEnd = a.rangeOf(revoke.Role)
	if a.oneIn(5) {
		revoke.RangeEnd = a.rangeEnd()
	}
	return revoke
}

// Adds more often than it deletes, so that most users exist and have some ranges.
func (a *authRun) change() proto.Message {
	switch percent := a.IntN(100); {
	case percent < 12:
		return a.addUser(a.user())
	case percent < 15:
		return &pb.AuthUserDeleteRequest{Name: a.user()}
	case percent < 19:
		return a.changePassword()
	case percent < 39:
		return a.grantRole()
	case percent < 47:
		return &pb.AuthUserRevokeRoleRequest{Name: a.user(), Role: a.role()}
	case percent < 58:
		return &pb.AuthRoleAddRequest{Name: a.role()}
	case percent < 61:
		return &pb.AuthRoleDeleteRequest{Role: a.role()}
	case percent < 86:
		return a.grantPermission()
	}
	return a.revokePermission()
}

func (a *authRun) query() proto.Message {
	// etcd would take an empty name for that of an anonymous caller, and let it ask.
	user, role := &pb.AuthUserGetRequest{Name: pick(a.Rand, allUsers...)}, &pb.AuthRoleGetRequest{Role: a.role()}
	return pick[proto.Message](a.Rand, user, user, role, role, role,
		&pb.AuthUserListRequest{}, &pb.AuthRoleListRequest{}, &pb.AuthStatusRequest{})
}

func (a *authRun) useKeys() {
	from := a.anybody()
	switch percent := a.IntN(100); {
	case percent < 10:
		a.call(from, a.get())
	case percent < 35:
		put := a.put()
		if a.oneIn(2) {
			put.Lease = a.lease()
		}
		a.call(from, put)
	case percent < 41:
		a.call(from, a.deleteRange())
	case percent < 63:
		// A greater depth makes it smaller, and so more often allowed.
		a.call(from, a.txn(a.IntN(3), new(bool)))
	case percent < 92:
		request := a.leaseRequest()
		if _, lists := request.(*pb.LeaseLeasesRequest); lists {
			from = a.as("root")
		}
		a.call(from, request)
	case percent < 99:
		a.call(from, a.watch())
	default:
		a.compact()
	}
}

// etcd 3.7.4 loses a key if it compacts to a revision that has deleted it and put it again. A single put cannot.
func (a *authRun) compact() {
	before := a.servers.revision
	a.call(a.as("root"), &pb.PutRequest{Key: []byte("c")})
	if a.servers.revision > before {
		a.call(a.mostlyRoot(), &pb.CompactionRequest{Revision: a.servers.revision})
	}
}

// Tries before each step too, since etcd refuses without the user root or its role.
func (a *authRun) enable() {
	for _, step := range []proto.Message{a.addUser("root"), &pb.AuthUserGrantRoleRequest{User: "root", Role: "root"}} {
		if a.call(a.anybody(), &pb.AuthEnableRequest{}); a.enabled {
			return
		}
		a.call(a.anybody(), step)
	}
	a.call(a.anybody(), &pb.AuthEnableRequest{})
}

// Few attempts to disable come from a root, since every user must then log in again.
func (a *authRun) switchAuth() {
	if a.oneIn(2) {
		a.call(a.mostlyRoot(), &pb.AuthEnableRequest{})
	} else {
		a.call(a.anybody(), &pb.AuthDisableRequest{})
	}
}

func compareAuth(p *pair, seed uint64, steps int) {
	a := &authRun{generator: generator{rand.New(rand.NewPCG(seed, 0)), p}, passwords: map[string]string{},
		sessions: map[string]caller{}, revoked: map[string]bool{}, rangeEnds: map[string]map[string][]byte{}}
	a.enable()
	for range steps {
		switch permille := a.IntN(1000); {
		case !a.enabled && a.oneIn(30):
			a.enable()
		case permille < 25:
			a.switchAuth()
		case permille < 35:
			a.call(a.anybody(), &pb.AuthenticateRequest{Name: a.user(), Password: a.name(passwords)})
		case permille < 235:
			a.call(a.mostlyRoot(), a.change())
		case permille < 315:
			a.call(a.anybody(), a.query())
		default:
			a.useKeys()
		}
	}
	p.finish()
}
