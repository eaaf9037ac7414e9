namespace RaftKv.Node.Transport;

/// <summary>Decides whether a party that claims to be of an earlier release gets a proof with the unstretched secret. For any thread.</summary>
/// <remarks>
/// The claim is not authenticated, so answering it always would make stretching useless. Members of earlier releases dial too, and prove the
/// secret first, which shows that they exist.
/// </remarks>
internal sealed class PlainProofs(TimeProvider time)
{
    // A member of an earlier release that knows of this one has dialed it by then.
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(10);

    private long _firstAskedAt;
    private volatile bool _hasEarlierMember;
    private volatile bool _hasCurrentMember;

    /// <summary>A process of an earlier release has proved the secret.</summary>
    public void EarlierMemberSeen() => _hasEarlierMember = true;

    /// <summary>A member that stretches the secret has accepted this one as its peer.</summary>
    public void CurrentMemberSeen() => _hasCurrentMember = true;

    /// <summary>Whether to give one on a connection that this side has opened.</summary>
    /// <remarks>An operator, and a node that asks to be added, dial an address that a person named, and nobody dials them.</remarks>
    public bool AreAllowed(ConnectionPurpose purpose)
    {
        if (_hasEarlierMember || purpose is ConnectionPurpose.Operator or ConnectionPurpose.Membership)
            return true;
        Interlocked.CompareExchange(ref _firstAskedAt, Math.Max(1, time.GetTimestamp()), 0);
        return !_hasCurrentMember && time.GetElapsedTime(Volatile.Read(ref _firstAskedAt)) >= Patience;
    }
}
