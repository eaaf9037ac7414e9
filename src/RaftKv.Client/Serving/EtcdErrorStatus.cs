using Grpc.Core;

namespace RaftKv.Etcd.Errors;

/// <summary>etcd's error statuses. Clients recognize them by their exact text.</summary>
internal static class EtcdErrorStatus
{
    public static readonly Status KeyNotProvided = new(StatusCode.InvalidArgument, "etcdserver: key is not provided");
    public static readonly Status KeyNotFound = new(StatusCode.InvalidArgument, "etcdserver: key not found");
    public static readonly Status ValueProvided = new(StatusCode.InvalidArgument, "etcdserver: value is provided");
    public static readonly Status LeaseProvided = new(StatusCode.InvalidArgument, "etcdserver: lease is provided");
    public static readonly Status TooManyOperations = new(StatusCode.InvalidArgument, "etcdserver: too many operations in txn request");
    public static readonly Status DuplicateKey = new(StatusCode.InvalidArgument, "etcdserver: duplicate key given in txn request");
    public static readonly Status UnknownAlarmAction = new(StatusCode.InvalidArgument, "etcdserver: unknown alarm action");
    public static readonly Status DowngradeTargetInvalid = new(StatusCode.InvalidArgument, "etcdserver: invalid downgrade target version");
    public static readonly Status NoDowngradeInFlight = new(StatusCode.FailedPrecondition, "etcdserver: no inflight downgrade job");
    public static readonly Status InvalidSortOption = new(StatusCode.InvalidArgument, "etcdserver: invalid sort option");
    public static readonly Status Compacted = new(StatusCode.OutOfRange, "etcdserver: mvcc: required revision has been compacted");
    public static readonly Status FutureRevision = new(StatusCode.OutOfRange, "etcdserver: mvcc: required revision is a future revision");
    public static readonly Status NoSpace = new(StatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded");
    public static readonly Status Corrupt = new(StatusCode.DataLoss, "etcdserver: corrupt cluster");
    public static readonly Status LeaseNotFound = new(StatusCode.NotFound, "etcdserver: requested lease not found");

    public static readonly Status LeaseExists = new(StatusCode.FailedPrecondition, "etcdserver: lease already exists");
    public static readonly Status LeaseTtlTooLarge = new(StatusCode.OutOfRange, "etcdserver: too large lease TTL");

    public static readonly Status SessionExpired = new(StatusCode.Unknown, "mutex: session is expired");
    public static readonly Status ElectionNoLeader = new(StatusCode.Unknown, "election: no leader");
    public static readonly Status ElectionNotLeader = new(StatusCode.Unknown, "election: not leader");
    public static readonly Status LeaderNotProvided = new(StatusCode.Unknown, "\"leader\" field must be provided");

    public static readonly Status RootUserMissing = FailedPrecondition("root user does not exist");
    public static readonly Status RootWithoutRole = FailedPrecondition("root user does not have root role");
    public static readonly Status UserExists = FailedPrecondition("user name already exists");
    public static readonly Status UserNameEmpty = new(StatusCode.InvalidArgument, "etcdserver: user name is empty");
    public static readonly Status UserNotFound = FailedPrecondition("user name not found");
    public static readonly Status RoleExists = FailedPrecondition("role name already exists");
    public static readonly Status RoleNotFound = FailedPrecondition("role name not found");
    public static readonly Status RoleNameEmpty = new(StatusCode.InvalidArgument, "etcdserver: role name is empty");
    public static readonly Status RoleNotGranted = FailedPrecondition("role is not granted to the user");
    public static readonly Status PermissionNotProvided = new(StatusCode.InvalidArgument, "etcdserver: permission not given");
    public static readonly Status PermissionNotGranted = FailedPrecondition("permission is not granted to the role");
    public static readonly Status PermissionDenied = new(StatusCode.PermissionDenied, "etcdserver: permission denied");
    public static readonly Status AuthNotEnabled = FailedPrecondition("authentication is not enabled");
    public static readonly Status AuthFailed =
        new(StatusCode.InvalidArgument, "etcdserver: authentication failed, invalid user ID or password");
    public static readonly Status NoPasswordUser =
        new(StatusCode.Unknown, "auth: authentication failed, password was given for no password user");
    public static readonly Status PasswordHashNotBase64 =
        new(StatusCode.InvalidArgument, "etcdserver: hashedPassword is not base64; encode the bcrypt hash in base64, or set password instead");
    public static readonly Status PasswordEmpty =
        new(StatusCode.InvalidArgument, "etcdserver: the new password is empty; set password or hashedPassword");
    public static readonly Status RootPasswordEmpty =
        FailedPrecondition("the password of root is empty, so root could not log in; first run etcdctl user passwd root");
    public static readonly Status PasswordHashOfEmpty =
        new(StatusCode.InvalidArgument, "etcdserver: hashedPassword is a hash of the empty password; hash a password that is not empty");
    public static readonly Status PasswordTooLong =
        new(StatusCode.InvalidArgument, "etcdserver: password length exceeds 72 bytes in UTF-8, and bcrypt ignores the rest; choose a shorter one");
    public static readonly Status PasswordHasNul =
        new(StatusCode.InvalidArgument, "etcdserver: the password contains a NUL character, which bcrypt can mistake for its end; remove it");
    public static readonly Status InvalidAuthManagement = new(StatusCode.InvalidArgument, "etcdserver: invalid auth management");
    public static readonly Status AuthRevisionOld = new(StatusCode.InvalidArgument, "etcdserver: revision of auth store is old");
    public static readonly Status InvalidToken = new(StatusCode.Unauthenticated, "etcdserver: invalid auth token");

    public static readonly Status NotCapable = new(StatusCode.Unavailable, "etcdserver: not capable");
    public static readonly Status NotLearner = FailedPrecondition("can only promote a learner member");
    public static readonly Status LearnerNotReady = FailedPrecondition("can only promote a learner member which is in sync with leader");
    public static readonly Status TooManyLearners = FailedPrecondition("too many learner members in cluster");
    public static readonly Status MemberExists = new(StatusCode.FailedPrecondition, "etcdserver: member ID already exist");
    public static readonly Status PeerUrlExists = new(StatusCode.FailedPrecondition, "etcdserver: Peer URLs already exists");
    public static readonly Status MemberUrlsInvalid = new(StatusCode.InvalidArgument, "etcdserver: given member URLs are invalid");
    public static readonly Status MemberNotFound = new(StatusCode.NotFound, "etcdserver: member not found");
    public static readonly Status BadLeaderTransferee = new(StatusCode.FailedPrecondition, "etcdserver: bad leader transferee");

    // etcd defines these two as FailedPrecondition and ResourceExhausted, but actually sends Unknown.
    public static readonly Status NotEnoughStartedMembers =
        new(StatusCode.Unknown, "etcdserver: re-configuration failed due to not enough started members");
    public static readonly Status TooManyRequests = new(StatusCode.Unknown, "etcdserver: too many requests");

    // Uses etcd's "too many requests" text, which clients recognize, with a status code that makes them retry.
    public static readonly Status NoMemory = new(StatusCode.ResourceExhausted, TooManyRequests.Detail);

    public static readonly Status RequestTooLarge = new(StatusCode.InvalidArgument, "etcdserver: request is too large");
    public static readonly Status NoLeader = new(StatusCode.Unavailable, "etcdserver: no leader");
    public static readonly Status NotLeader = new(StatusCode.FailedPrecondition, "etcdserver: not leader");
    public static readonly Status Unhealthy = new(StatusCode.Unavailable, "etcdserver: unhealthy cluster");
    public static readonly Status Stopped = new(StatusCode.Unavailable, "etcdserver: server stopped");
    public static readonly Status TimedOut = new(StatusCode.Unavailable, "etcdserver: request timed out");
    public static readonly Status LeaderTransferTimedOut =
        new(StatusCode.Unknown, "etcdserver: request timed out, leader transfer took too long");
    public static readonly Status DeadlineExceeded = new(StatusCode.DeadlineExceeded, "context deadline exceeded");
    public static readonly Status Canceled = new(StatusCode.Cancelled, "context canceled");

    private static Status FailedPrecondition(string message) => new(StatusCode.FailedPrecondition, "etcdserver: " + message);

    /// <summary>The exception that ends a call with a status.</summary>
    public static RpcException ToException(this Status status) => new(status, status.Detail);

    /// <summary>Refuses a message that is larger than any request may be.</summary>
    public static RpcException MessageTooLarge(long bytes, int bytesMax) =>
        new Status(StatusCode.ResourceExhausted, $"grpc: received message larger than max ({bytes} vs. {bytesMax})").ToException();

    /// <summary>Rejects a response that can never fit in memory. The text begins like gRPC's own error.</summary>
    public static RpcException ResponseTooLarge(long bytesMax) => new Status(
        StatusCode.ResourceExhausted,
        $"grpc: trying to send message larger than max ({bytesMax} bytes); set a limit, or list in the order of keys outside a transaction")
            .ToException();

    /// <summary>Returns etcd's error for an unknown method.</summary>
    /// <param name="path">The method's path, such as <c>/etcdserverpb.KV/Range</c>.</param>
    public static RpcException Unimplemented(string path)
    {
        string[] parts = path.Split('/');
        return new Status(StatusCode.Unimplemented, $"unknown method {parts[^1]} for service {parts[^2]}").ToException();
    }
}
