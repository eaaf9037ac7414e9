namespace RaftKv;

/// <summary>Maps the status messages of etcd and RaftKv servers to a <see cref="RetryDecision"/>.</summary>
internal static class RetryDecisions
{
    private static readonly Dictionary<string, RetryDecision> ByText = new()
    {
        ["etcdserver: key not found"] = Refusal(RaftKvError.KeyNotFound),
        ["etcdserver: requested lease not found"] = Refusal(RaftKvError.LeaseNotFound),
        ["etcdserver: lease already exists"] = Refusal(RaftKvError.LeaseTaken),
        ["etcdserver: permission denied"] = Refusal(RaftKvError.AccessDenied),
        ["etcdserver: authentication failed, invalid user ID or password"] = Refusal(RaftKvError.AccessDenied),
        ["etcdserver: corrupt cluster"] = Refusal(RaftKvError.Storage),
        ["etcdserver: not leader"] = Refusal(RaftKvError.NotLeader),
        ["etcdserver: bad leader transferee"] = Refusal(RaftKvError.InvalidTarget),
        ["etcdserver: no leader"] = Refusal(RaftKvError.NoLeader, Retry.Later),
        [WriteStatuses.TooManyRequests] = Refusal(RaftKvError.Busy, Retry.Later),
        ["etcdserver: not capable"] = Refusal(RaftKvError.FormatNotActive, Retry.Elsewhere),
        ["etcdserver: rpc not supported for learner"] = Refusal(RaftKvError.NoLeader, Retry.Elsewhere),
        [WriteStatuses.Witness] = Refusal(RaftKvError.Witness, Retry.Elsewhere),
        ["etcdserver: invalid auth token"] = Refusal(RaftKvError.AccessDenied, Retry.WithToken),
        ["etcdserver: revision of auth store is old"] = Refusal(RaftKvError.AccessDenied, Retry.WithToken),
        ["etcdserver: user name is empty"] = Refusal(RaftKvError.AccessDenied, Retry.WithToken),
        // The outcome is unknown, because etcd may detect the full store only while applying the write, and then still applies it.
        ["etcdserver: mvcc: database space exceeded"] = new(RaftKvError.NoSpace, Retry.Never, WriteOutcome.Unknown),
        [WriteStatuses.NoSession] = Refusal(RaftKvError.Timeout),
        [WriteStatuses.ResponseTooLarge] = Refusal(RaftKvError.AnswerTooLarge) with { IsFinal = true },
        [WriteStatuses.Unchanged] = Refusal(RaftKvError.AnswerTooLarge, Retry.Later) with { IsFinal = true },
        [WriteStatuses.Changed] = new(RaftKvError.AnswerTooLarge, Retry.Never, WriteOutcome.Applied),
        [WriteStatuses.BranchUnknown] = new(RaftKvError.AnswerTooLarge, Retry.Never, WriteOutcome.Unknown),
        [WriteStatuses.ResponseNotKept] = new(RaftKvError.AnswerTooLarge, Retry.Never, WriteOutcome.Applied),
        ["etcdserver: server stopped"] = new(RaftKvError.Stopped, Retry.Later, WriteOutcome.Unknown),
    };

    /// <summary>No response was received, but the request may have reached the server.</summary>
    public static RetryDecision NoResponse => new(RaftKvError.Timeout, Retry.Later, WriteOutcome.Unknown);

    /// <summary>Returns the verdict for a status message, or null if the message is not a known one.</summary>
    public static RetryDecision? Find(string text) => ByText.TryGetValue(text, out RetryDecision decision) ? decision : null;

    /// <summary>Creates the verdict for an attempt that changed nothing.</summary>
    public static RetryDecision Refusal(RaftKvError error, Retry retry = Retry.Never) => new(error, retry, WriteOutcome.NotApplied);
}
