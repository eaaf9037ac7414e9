namespace RaftKv.Node.Limits;

/// <summary>How a write waits in an <see cref="AdmissionQueue"/>.</summary>
internal enum AdmissionKind : byte
{
    /// <summary>If it has a cancellation token, it may overtake unrelated writes; see <see cref="AdmissionOrder"/>.</summary>
    Ordinary,

    /// <summary>It never overtakes.</summary>
    Ordered,

    /// <summary>
    /// It may end a hold or erase data, so it never overtakes. Others may wait for it, so it can exceed each limit by a quarter instead of failing.
    /// </summary>
    Release,

    /// <summary>It sends nothing, and waits only until the earlier waiters have left.</summary>
    Marker,
}
