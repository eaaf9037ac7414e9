namespace RaftKv.Coordination;

/// <summary>The result of releasing a hold.</summary>
public enum ReleaseOutcome : byte
{
    /// <summary>The hold was valid until the call, and is now available to the next waiter.</summary>
    Released = 1,

    /// <summary>The hold was already released. Nothing was written.</summary>
    ReleasedBefore = 2,

    /// <summary>The hold was lost before the call, so another caller may have acquired it. Nothing was written.</summary>
    Lost = 3,

    /// <summary>The cluster was unavailable. The hold was either released, or expires after its time to live.</summary>
    Unknown = 4,
}
