namespace RaftKv.Leases;

/// <summary>The result of a request about a lease.</summary>
internal enum LeaseVerdict : byte
{
    /// <summary>The member is not the leader, so the request must be sent again.</summary>
    AskAgain = 0,

    /// <summary>The lease exists, and was renewed if that was requested.</summary>
    Lives = 1,

    /// <summary>The lease does not exist.</summary>
    NotFound = 2,
}

/// <summary>The leader's response about one lease. Times are in milliseconds.</summary>
internal readonly record struct LeaseAnswer(LeaseVerdict Verdict, long TimeToLive, long Remaining);
