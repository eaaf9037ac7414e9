namespace RaftKv;

/// <summary>What the status texts of etcd and RaftKv mean for a client.</summary>
internal static class Verdicts
{
    private static readonly Dictionary<string, Verdict> ByText = new()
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
        // etcd may notice only when it applies the write, which it then does all the same.
        ["etcdserver: mvcc: database space exceeded"] = new(RaftKvError.NoSpace, Retry.Never, WriteOutcome.Unknown),
        [WriteStatuses.NoSession] = Refusal(RaftKvError.Timeout),
        [WriteStatuses.AnswerTooLarge] = Refusal(RaftKvError.AnswerTooLarge) with { IsFinal = true },
        [WriteStatuses.Unchanged] = Refusal(RaftKvError.AnswerTooLarge, Retry.Later) with { IsFinal = true },
        [WriteStatuses.Changed] = new(RaftKvError.AnswerTooLarge, Retry.Never, WriteOutcome.Applied),
        [WriteStatuses.BranchUnknown] = new(RaftKvError.AnswerTooLarge, Retry.Never, WriteOutcome.Unknown),
        [WriteStatuses.AnswerNotKept] = new(RaftKvError.AnswerTooLarge, Retry.Never, WriteOutcome.Applied),
        ["etcdserver: server stopped"] = new(RaftKvError.Stopped, Retry.Later, WriteOutcome.Unknown),
    };

    /// <summary>The request may have arrived, and no response has.</summary>
    public static Verdict NoResponse => new(RaftKvError.Timeout, Retry.Later, WriteOutcome.Unknown);

    /// <summary>The meaning of a status text; null if it has no fixed one.</summary>
    public static Verdict? Find(string text) => ByText.TryGetValue(text, out Verdict known) ? known : null;

    /// <summary>The attempt has changed nothing.</summary>
    public static Verdict Refusal(RaftKvError error, Retry retry = Retry.Never) => new(error, retry, WriteOutcome.NotApplied);
}
