using RaftKv.Node.Threads;

namespace RaftKv.Node.Transport;

/// <summary>Decides whether a peer that claims to be of an earlier release gets a proof with the unstretched secret. Thread-safe.</summary>
/// <remarks>
/// The claim is not authenticated, so always accepting it would make stretching useless. A real member of an earlier release also dials this one and
/// proves the secret first, which shows that it exists.
/// </remarks>
internal sealed class LegacyAuthenticationPolicy(TimeProvider clock)
{
    // How long to wait for a member of an earlier release to dial this one. If it knows of this member, it dials within this time.
    private static readonly TimeSpan WaitForLegacyDialerTimeout = TimeSpan.FromSeconds(10);

    private readonly OptionalTimestamp _legacyProofFirstRequestedAt = new();
    private volatile bool _hasLegacyMember;
    private volatile bool _hasUpgradedMember;

    /// <summary>A process of an earlier release has proved the secret.</summary>
    public void OnLegacyMemberSeen() => _hasLegacyMember = true;

    /// <summary>A member that stretches the secret has accepted this one as its peer.</summary>
    public void OnUpgradedMemberSeen() => _hasUpgradedMember = true;

    /// <summary>Whether a proof with the unstretched secret may be sent on an outgoing connection.</summary>
    /// <remarks>Always allowed for operators and membership requests, which dial an address that a person has chosen and are never dialed.</remarks>
    public bool MaySendLegacyProof(ConnectionPurpose purpose)
    {
        if (_hasLegacyMember || purpose is ConnectionPurpose.Operator or ConnectionPurpose.Membership)
            return true;
        _legacyProofFirstRequestedAt.SetToNowIfUnset(clock);
        return !_hasUpgradedMember && _legacyProofFirstRequestedAt.Elapsed(clock) >= WaitForLegacyDialerTimeout;
    }
}
