namespace RaftKv.Leases;

/// <summary>The result of a request about a lease.</summary>
internal enum LeaseRequestOutcome : byte
{
    /// <summary>The member is not the leader, so the request must be sent again.</summary>
    Retry = 0,

    /// <summary>The lease exists, and was renewed if that was requested.</summary>
    Alive = 1,

    /// <summary>The lease does not exist.</summary>
    NotFound = 2,

    /// <summary>
    /// As <see cref="Alive"/>, which is how earlier releases read it. The request named no key, but this leader would check one.
    /// </summary>
    AliveWithoutKeyCheck = 3,

    /// <summary>The lease was renewed, but the key that the request named is deleted or has another lease.</summary>
    KeyGone = 4,
}

/// <summary>The leader's response about one lease. Times are in milliseconds.</summary>
internal readonly record struct LeaderLeaseResponse(LeaseRequestOutcome Outcome, long TimeToLiveMillis, long RemainingMillis)
{
    /// <summary>The lease has lost no key after this revision. Only the urgent copy of a response has it, because that passes the deletion.</summary>
    public long KeyDetachedRevision { get; init; }
}
