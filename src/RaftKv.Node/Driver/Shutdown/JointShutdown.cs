using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// Keeps a quorum while several members shut down together, until each application has drained and the leader has saved its last backup.
/// </summary>
/// <remarks>
/// Members notify each other directly, because the leadership usually moves at this very moment. A voter announces its shutdown, and exits
/// immediately only if a quorum of other voters responds that they are still running. If two voters shut down at once, at least one of them therefore
/// learns of the other's shutdown.
/// </remarks>
internal sealed class JointShutdown(DriverContext context, Membership membership, OpenRequests requests)
{
    private readonly NodeDriverOptions _options = context.Options;
    private readonly ShutdownNotices _notices = new(context, membership);
    private long? _drainingSince;
    private long _graceEndsAt;
    private bool _isClosing;
    private bool _isStopping;
    private bool _hasLogged;

    // The term in which this member was the leader at its last tick, or zero if it was not the leader.
    private Term _leaderTerm;

    // The commit index when another member last finished draining. The last backup must include it.
    private LogIndex _drainedCommit;

    // Whether this member was the leader when it began to close, with no other member still draining. Its last backup is then the cluster's last.
    private bool _isLastLeader;

    /// <summary>Whether the layer above may save its last backup and stop the member. It does that only once.</summary>
    public bool MayClose { get; private set; }

    /// <summary>Whether new requests are refused, because they could be acknowledged after the leader's last backup.</summary>
    public bool RefusesRequests => _isClosing && _drainingSince is not null && !IsLeader;

    /// <summary>Whether the last leader has finished and every voter is shutting down, so that the leadership need not move.</summary>
    public bool IsComplete => HasFinished && _notices.Peers.Where(Members.IsVoter).All(_notices.IsShuttingDown);

    /// <summary>Whether all other members are shutting down too, so that no learner can replace this member as a voter.</summary>
    public bool AreAllStopping => _notices.Peers.All(_notices.IsShuttingDown);

    /// <summary>Whether the member must not exit yet, even if its own application has drained.</summary>
    public bool MustStay
    {
        get
        {
            // Stay for up to half the stop timeout beyond the grace period, which is the time that a store allows for the leader's last backup.
            if (_drainingSince is null || Now >= _graceEndsAt + (_options.StopTicks / 2) || !IsNeededForQuorum)
                return false;
            return (Now < _graceEndsAt && (AwaitsMoreNotices || Draining.Any())) || (IsLeader ? AwaitsLastBackup : AwaitsLeader);
        }
    }

    private long Now => context.State.Tick;

    private bool IsLeader => context.Core.Role == Role.Leader;

    private Configuration Members => membership.Configuration;

    private IEnumerable<NodeId> Draining => _notices.PeersIn(ShutdownPhase.Draining);

    private bool HasFinished => _notices.LocalPhase == ShutdownPhase.Finished || _notices.PeersIn(ShutdownPhase.Finished).Any();

    private bool IsNeededForQuorum => Members.IsVoter(_options.Self) && _notices.Peers.Any()
        && !(HasRunningQuorum(Members.Voters) && (!Members.IsJoint || HasRunningQuorum(Members.VotersOutgoing)));

    // Whether to wait for further shutdown notices, because replicas that are stopped together get their signals moments apart. A member that stops
    // alone waits only briefly for responses: members that are down, or of an earlier release, never respond.
    private bool AwaitsMoreNotices => _notices.Peers.Any(_notices.IsShuttingDown)
        ? !AreAllStopping && Now - _drainingSince < _options.ElectionTicks
        : _notices.PeersIn(null).Any() && Now - _drainingSince < _options.ElectionTicks / 3;

    // Whether the leader must stay for the last backup. If it closed too early, it stays until a successor can take over the backup. Otherwise it
    // waits until no transfer is in progress, it has led for a tick (so that the layer above has noticed), and it has applied the drained members'
    // writes.
    private bool AwaitsLastBackup => MayClose
        ? !_isLastLeader && Successor != NodeId.None
        : !_isStopping && (requests.HandOver.Target != NodeId.None || _leaderTerm != context.Core.Term || context.State.Applied < _drainedCommit);

    private bool AwaitsLeader => !HasFinished && !requests.CatchUp.IsCutOff
        && (context.Core.Leader == NodeId.None ? _notices.Peers.Any(_notices.IsShuttingDown) : _notices.IsShuttingDown(context.Core.Leader));

    // The most up-to-date voter that has not closed.
    private NodeId Successor => context.Core.Status.Peers
        .Where(peer => Members.IsVoter(peer.Peer) && !Members.IsWitness(peer.Peer) && _notices.PhaseOf(peer.Peer) < ShutdownPhase.Closed)
        .OrderByDescending(static peer => peer.Match).Select(static peer => peer.Peer).FirstOrDefault(NodeId.None);

    /// <inheritdoc cref="DrainInput"/>
    public void Drain(long graceTicks)
    {
        (_drainingSince, _graceEndsAt) = (Now, Now + graceTicks);
        _notices.Announce(ShutdownPhase.Draining);
    }

    /// <inheritdoc cref="GraceEndedInput"/>
    public void EndGrace() => _graceEndsAt = Math.Min(_graceEndsAt, Now);

    /// <summary>The application has drained.</summary>
    public void Close() => _isClosing = true;

    /// <summary>A stop was requested, so the layer above has nothing more to save.</summary>
    public void Stop() => (_isClosing, _isStopping) = (true, true);

    public void OnNotice(NodeId from, ShutdownNotice notice)
    {
        if (notice.Phase > ShutdownPhase.Draining && _notices.PhaseOf(from) != notice.Phase)
            _drainedCommit = context.Core.Commit;
        _notices.OnNotice(from, notice, response: _isStopping ? ShutdownPhase.Closed : ShutdownPhase.Running);
    }

    public void Tick()
    {
        _leaderTerm = context.State.Role == Role.Leader ? context.Core.Term : Term.Zero;
        _notices.Resend();
    }

    /// <summary>Advances the phase, and notifies the others if it has changed.</summary>
    public void Advance()
    {
        if (!_isClosing || _drainingSince is null)
        {
            MayClose |= _isClosing;
            return;
        }

        if (MustStay)
            StayForQuorum();
        else if (!MayClose || _isStopping)
            (MayClose, _isLastLeader) = (true, _isLastLeader || (IsLeader && IsNeededForQuorum));
        if (_notices.LocalPhase != ShutdownPhase.Draining || IsLeader || requests.Proposals.Count == 0)
            _notices.Announce(DrainedPhase());
    }

    private ShutdownPhase DrainedPhase() => !MayClose ? ShutdownPhase.Drained
        : !_isLastLeader ? ShutdownPhase.Closed
        : _isStopping ? ShutdownPhase.Finished
        : ShutdownPhase.Drained;

    private void StayForQuorum()
    {
        _isLastLeader &= !Draining.Any() && (IsLeader || _notices.LocalPhase == ShutdownPhase.Finished);
        if (MayClose && _isStopping && !_isLastLeader && IsLeader && requests.HandOver.Target == NodeId.None)
            requests.HandOver.Attempt(context.Core, Successor);
        if (_hasLogged || AwaitsMoreNotices || !Draining.Any())
            return;
        _hasLogged = true;
        context.Observer.StayingForQuorum(MemberListText.Of(Draining));
    }

    private bool HasRunningQuorum(ReadOnlySpan<NodeId> voters) =>
        2 * voters.ToArray().Intersect(_notices.PeersIn(ShutdownPhase.Running)).Count() > voters.Length;
}
