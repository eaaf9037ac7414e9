using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// Keeps an initial member with an empty log from bootstrapping the group a second time. The member cannot tell a first start from a lost disk, so it
/// queries the others. While any of them has the group's data, this member does not help to elect a member with an empty log.
/// </summary>
/// <remarks>
/// A member's report that it has data stays valid while it is down, because it may have been stopped for a recovery from its data. Only its own
/// report of an empty log cancels that. Unreachable members are not waited for, so a quorum is enough to bootstrap. Tests: SecondFoundingTests,
/// SlowSurvivorTests.
/// </remarks>
internal sealed class BootstrapGate
{
    // How many election timeouts to wait for a member that has not responded and is not known to be unreachable.
    private const int PatienceTimeouts = 3;

    // The longer wait for a member that accepts connections, which may be paused, overloaded or still opening its log. The wait is bounded because a
    // proxy may accept connections for a member that has never started.
    private const int LongPatienceTimeouts = 60;

    private static readonly LogIndex FirstEntry = new(1);

    private readonly DriverContext _context;
    private readonly Configuration _founders;
    private readonly SortedSet<NodeId> _unanswered = [];
    private readonly SortedSet<NodeId> _unreachable = [];
    private readonly SortedSet<NodeId> _empty = [];

    // The members that have the group's data, each with an index that is committed there.
    private readonly SortedDictionary<NodeId, LogIndex> _holders = [];
    private NodeId[] _awaited = [];
    private LogIndex _required;
    private bool _isOver;

    public BootstrapGate(DriverContext context, RaftStatus start)
    {
        (_context, _founders) = (context, start.Configuration);
        _isOver = start.Last.Index != LogIndex.Zero || !_founders.IsVoter(start.Self);
        if (_isOver)
            return;
        _unanswered.UnionWith(_founders.Members().Where(member => member != start.Self));
        Require();
    }

    /// <summary>Why this member does not bootstrap, and the remedy. Null if nothing prevents it.</summary>
    public string? Refusal { get; private set; }

    /// <summary>Handles another node's membership notice.</summary>
    public void Heard(NodeId from, MemberNotice notice)
    {
        if (_isOver)
            return;
        _unanswered.Remove(from);
        if (notice.Index == LogIndex.Zero && _founders.IsVoter(from))
            _empty.Add(from);
        else
            _empty.Remove(from);
        // A recorded incarnation also proves that the sender has data, because incarnations are recorded only after an entry has been committed.
        if (notice.Index == LogIndex.Zero)
            _holders.Remove(from);
        else if (notice.IsCommitted || !notice.Configuration.Incarnations.IsEmpty)
            Holds(from, notice.IsCommitted ? notice.Index : FirstEntry);
        Require();
    }

    /// <summary>Records that a member is unreachable.</summary>
    public void Unreachable(NodeId member)
    {
        if (_unanswered.Contains(member))
            _unreachable.Add(member);
    }

    public void Tick()
    {
        if (_isOver)
            return;
        (RaftCore core, NodeDriverOptions options) = (_context.Core, _context.Options);
        bool isAdmitted = options.Incarnation != 0 && core.ConfigurationAt(core.Commit).IncarnationOf(options.Self) == options.Incarnation;
        _isOver = isAdmitted || (core.Commit > LogIndex.Zero && core.Commit >= _required);
        if (_isOver)
        {
            _holders.Clear();
            _unanswered.Clear();
        }
        Require();

        // Keep announcing the empty log, so that members that start later learn that this member has no data.
        bool tells = _awaited.Length > 0 || (_holders.Count > 0 && _context.State.Tick % options.ElectionTicks == 0);
        if (!tells || core.Leader != NodeId.None || core.Status.Last.Index != LogIndex.Zero)
            return;
        MemberNotice empty = new(options.Group, LogIndex.Zero, IsCommitted: true, _founders);
        foreach (NodeId member in _founders.Members().Where(member => member != options.Self))
            _context.Transport.SendMembers(member, empty);
    }

    private bool HasWaited(int timeouts) => _context.State.Tick >= timeouts * _context.Options.ElectionTicks;

    private bool IsAwaited(NodeId member) => !HasWaited(
        _context.Options.IsResponseDue?.Invoke(member) == true ? LongPatienceTimeouts : _unreachable.Contains(member) ? 0 : PatienceTimeouts);

    private void Holds(NodeId member, LogIndex committed) => _holders[member] = LogIndex.Max(_holders.GetValueOrDefault(member), committed);

    private void Require()
    {
        // Check who is awaited before collecting who has data. A handshake updates the two in the opposite order, so no member is missed.
        _awaited = [.. _unanswered.Where(IsAwaited)];
        foreach (NodeId holder in _isOver ? [] : _context.Options.TakeHolders?.Invoke() ?? [])
            Holds(holder, FirstEntry);
        LogIndex required = _holders.Count > 0 ? _holders.Values.Max() : _awaited.Length > 0 ? FirstEntry : LogIndex.Zero;
        if (required != _required)
            _context.Core.RequireLog(_required = required);
        Refusal = _holders.Count > 0 ? DescribeHolders() : _awaited.Length > 0 && HasWaited(PatienceTimeouts) ? DescribeAwaited() : null;
    }

    private string DescribeAwaited() =>
        $"Member {_context.Options.Self} started with an empty data directory and does not bootstrap a cluster yet, because one may exist at "
        + $"{MemberListText.Of(_awaited)}, where connections are accepted but get no response. "
        + $"It waits for up to {LongPatienceTimeouts} election timeouts.";

    private string DescribeHolders()
    {
        string holders = MemberListText.Of(_holders.Keys);
        (string have, string survivor) = _holders.Count == 1 ? ("has", holders) : ("have", "the one of them with the newest log");
        string waits = $"Member {_context.Options.Self} started with an empty data directory and does not bootstrap a cluster, because {holders} "
            + $"{have} one. It waits for a leader of that cluster. If that cluster has removed it, add it as a new member.";
        bool isLost = QuorumLoss.IsLost(_founders.Voters.Length, _founders.Voters.Length - 1 - _empty.Count);
        return isLost || HasWaited(LongPatienceTimeouts)
            ? $"{waits} If a quorum of the voters has lost its data permanently, no leader can be elected: {QuorumLoss.Recovery(survivor)}"
            : waits;
    }
}
