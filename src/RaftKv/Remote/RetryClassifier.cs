namespace RaftKv;

/// <summary>Maps the status messages of etcd and RaftKv servers to a <see cref="RetryDecision"/>.</summary>
internal static class RetryClassifier
{
    private static readonly Dictionary<string, RetryDecision> DecisionsByStatusText = new()
    {
        ["etcdserver: key not found"] = NotApplied(RaftKvError.KeyNotFound),
        ["etcdserver: requested lease not found"] = NotApplied(RaftKvError.LeaseNotFound),
        ["etcdserver: lease already exists"] = NotApplied(RaftKvError.LeaseTaken),
        ["etcdserver: permission denied"] = NotApplied(RaftKvError.AccessDenied),
        ["etcdserver: authentication failed, invalid user ID or password"] = NotApplied(RaftKvError.AccessDenied),
        ["etcdserver: corrupt cluster"] = NotApplied(RaftKvError.Storage),
        ["etcdserver: not leader"] = NotApplied(RaftKvError.NotLeader),
        ["etcdserver: bad leader transferee"] = NotApplied(RaftKvError.InvalidTarget),
        ["etcdserver: no leader"] = NotApplied(RaftKvError.NoLeader, RetryMode.Later),
        [WriteStatusMessages.TooManyRequests] = NotApplied(RaftKvError.Busy, RetryMode.Later),
        ["etcdserver: not capable"] = NotApplied(RaftKvError.FormatNotActive, RetryMode.OnAnotherMember),
        ["etcdserver: rpc not supported for learner"] = NotApplied(RaftKvError.NoLeader, RetryMode.OnAnotherMember),
        [WriteStatusMessages.UnsupportedOnWitness] = NotApplied(RaftKvError.Witness, RetryMode.OnAnotherMember),
        ["etcdserver: invalid auth token"] = NotApplied(RaftKvError.AccessDenied, RetryMode.WithNewToken),
        ["etcdserver: revision of auth store is old"] = NotApplied(RaftKvError.AccessDenied, RetryMode.WithNewToken),
        ["etcdserver: user name is empty"] = NotApplied(RaftKvError.AccessDenied, RetryMode.WithNewToken),
        // The outcome is unknown, because etcd may detect the full store only while applying the write, and then still applies it.
        ["etcdserver: mvcc: database space exceeded"] = new(RaftKvError.NoSpace, RetryMode.Never, WriteOutcome.Unknown),
        [WriteStatusMessages.LogFullAtStart] = NotApplied(RaftKvError.NoSpace),
        [WriteStatusMessages.UnknownSession] = NotApplied(RaftKvError.Timeout),
        [WriteStatusMessages.ResponseTooLarge] = NotApplied(RaftKvError.AnswerTooLarge) with { OutcomeCoversEarlierAttempts = true },
        [WriteStatusMessages.ResponseLostStoreUnchanged] = NotApplied(RaftKvError.AnswerTooLarge, RetryMode.Later) with
        {
            OutcomeCoversEarlierAttempts = true,
        },
        [WriteStatusMessages.ResponseLostStoreChanged] = new(RaftKvError.AnswerTooLarge, RetryMode.Never, WriteOutcome.Applied),
        [WriteStatusMessages.ResponseLostBranchUnknown] = new(RaftKvError.AnswerTooLarge, RetryMode.Never, WriteOutcome.Unknown),
        [WriteStatusMessages.ResponseNotKept] = new(RaftKvError.AnswerTooLarge, RetryMode.Never, WriteOutcome.Applied),
        ["etcdserver: server stopped"] = new(RaftKvError.Stopped, RetryMode.Later, WriteOutcome.Unknown),
    };

    /// <summary>No response was received, but the request may have reached the server.</summary>
    public static RetryDecision NoResponse => new(RaftKvError.Timeout, RetryMode.Later, WriteOutcome.Unknown);

    /// <summary>Returns the verdict for a status message, or null if the message is not a known one.</summary>
    public static RetryDecision? FindDecision(string statusText) =>
        DecisionsByStatusText.TryGetValue(statusText, out RetryDecision decision) ? decision : null;

    /// <summary>Creates the verdict for an attempt that changed nothing.</summary>
    public static RetryDecision NotApplied(RaftKvError error, RetryMode retryMode = RetryMode.Never) =>
        new(error, retryMode, WriteOutcome.NotApplied);
}
