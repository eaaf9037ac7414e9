using RaftKv.Node.Driver.Membership;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver.Shutdown;

/// <summary>Exchanges <see cref="ShutdownAnnouncement"/>s with the other members, and remembers each member's phase.</summary>
internal sealed class ShutdownPhaseTracker(DriverContext context, MembershipManager membership)
{
    private readonly NodeDriverOptions _options = context.Options;
    private readonly Dictionary<NodeId, (ShutdownAnnouncement Notice, long Tick)> _lastAnnouncementByPeer = [];

    /// <summary>The phase that this member has announced.</summary>
    public ShutdownPhase LocalPhase { get; private set; }

    public IEnumerable<NodeId> Peers => membership.Configuration.Members().Where(member => member != _options.Self);

    /// <summary>
    /// Returns a member's phase, or null if it has not responded lately. A member that became unreachable during its shutdown counts as closed.
    /// </summary>
    public ShutdownPhase? PhaseOf(NodeId member)
    {
        if (!_lastAnnouncementByPeer.TryGetValue(member, out (ShutdownAnnouncement Notice, long Tick) lastAnnouncement))
            return null;
        return lastAnnouncement.Notice.Phase == ShutdownPhase.Finished || IsRecent(lastAnnouncement.Tick) ? lastAnnouncement.Notice.Phase
            : lastAnnouncement.Notice.Phase == ShutdownPhase.Running ? null
            : ShutdownPhase.Closed;
    }

    public IEnumerable<NodeId> PeersInPhase(ShutdownPhase? phase) => Peers.Where(member => PhaseOf(member) == phase);

    public bool IsShuttingDown(NodeId member) => PhaseOf(member) > ShutdownPhase.Running;

    /// <summary>Whether a member has sent no notice to this member, but has announced its shutdown to another.</summary>
    /// <remarks>Learners notify only the voters, so a newly promoted voter has missed the notices of the learners that exited earlier.</remarks>
    public bool IsStoppingAccordingToPeers(NodeId member) =>
        !_lastAnnouncementByPeer.ContainsKey(member)
            && _lastAnnouncementByPeer.Values.Any(lastAnnouncement => lastAnnouncement.Notice.StoppingPeers.Contains(member));

    public void Announce(ShutdownPhase phase)
    {
        if (phase == LocalPhase)
            return;
        LocalPhase = phase;
        ResendAnnouncement();
    }

    /// <summary>Resends this member's notice during a shutdown. Called at every tick, because a notice can be lost.</summary>
    public void ResendAnnouncement()
    {
        if (LocalPhase == ShutdownPhase.Running)
        {
            RemoveStaleAnnouncements();
            return;
        }

        // Learners are connected only to voters.
        byte[] encodedAnnouncement = EncodeAnnouncement(LocalPhase);
        foreach (NodeId member in Peers.Where(member => membership.Configuration.IsVoter(member) || membership.Configuration.IsVoter(_options.Self)))
            Send(member, encodedAnnouncement);
    }

    /// <param name="from">The sender.</param>
    /// <param name="announcement">The sender's phase.</param>
    /// <param name="responsePhase">The phase to respond with, unless this member has announced a shutdown of its own.</param>
    public void OnAnnouncement(NodeId from, ShutdownAnnouncement announcement, ShutdownPhase responsePhase)
    {
        if (!membership.Configuration.IsMember(from))
            return;
        // Ignore a stale notice. Within one session, a member never returns to Running or Draining from a later phase.
        ShutdownAnnouncement lastAnnouncement = _lastAnnouncementByPeer.GetValueOrDefault(from).Notice;
        if (announcement.Phase <= ShutdownPhase.Draining && announcement.Phase < lastAnnouncement.Phase
            && announcement.SessionId == lastAnnouncement.SessionId)
            return;
        _lastAnnouncementByPeer[from] = (announcement, context.State.CurrentTick);
        if (LocalPhase == ShutdownPhase.Running && announcement.Phase is ShutdownPhase.Draining or ShutdownPhase.Drained)
            Send(from, EncodeAnnouncement(responsePhase));
    }

    // Forgets old notices, because a member that exited well before this member's shutdown may have restarted since.
    private void RemoveStaleAnnouncements()
    {
        foreach ((NodeId member, (_, long tick)) in _lastAnnouncementByPeer)
        {
            if (!IsRecent(tick))
                _lastAnnouncementByPeer.Remove(member);
        }
    }

    private bool IsRecent(long tick) => context.State.CurrentTick - tick < 2 * _options.ElectionTicks;

    private byte[] EncodeAnnouncement(ShutdownPhase phase) =>
        new ShutdownAnnouncement(_options.Session, phase, Peers.Where(IsShuttingDown).ToArray()).Encode();

    private void Send(NodeId to, byte[] encodedAnnouncement) =>
        context.Transport.SendDatagram(to, ReportChannel.Of(_options.Group), encodedAnnouncement);
}
