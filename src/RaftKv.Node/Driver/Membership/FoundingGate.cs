using RaftKv.Diagnostics;
using RaftKv.Raft;
using RaftKv.Raft.Membership;

namespace RaftKv.Node.Driver;

/// <summary>
/// Keeps a founder with an empty log from founding the group a second time. It cannot tell a first start from a lost disk, so it asks the others, and
/// takes no part in electing an empty log while one of them has the group.
/// </summary>
/// <remarks>
/// What a member has said holds while it is away, for it is stopped to be recovered from. Only its own word that it is empty takes it back. Members
/// that cannot be reached are not waited for: a majority founds. Tests: SecondFoundingTests.
/// </remarks>
internal sealed class FoundingGate
{
    // Election timeouts for which a member is waited for that neither answers nor is known to be out of reach.
    private const int PatienceTimeouts = 3;

    private static readonly LogIndex FirstEntry = new(1);

    private readonly DriverContext _context;
    private readonly Configuration _founders;
    private readonly SortedSet<NodeId> _unanswered = [];

    // Who has the group, each with an entry that is committed there.
    private readonly SortedDictionary<NodeId, LogIndex> _holders = [];
    private LogIndex _required;
    private bool _isOver;

    public FoundingGate(DriverContext context, RaftStatus start)
    {
        (_context, _founders) = (context, start.Configuration);
        _isOver = start.Last.Index != LogIndex.Zero || !_founders.IsVoter(start.Self);
        if (_isOver)
            return;
        _unanswered.UnionWith(_founders.Members().Where(member => member != start.Self));
        Require();
    }

    /// <summary>Why this member founds nothing, and what can be done; null while nobody is known to have the group.</summary>
    public string? Refusal { get; private set; }

    /// <summary>Another node tells who belongs to the group.</summary>
    public void Heard(NodeId from, MemberNotice notice)
    {
        if (_isOver)
            return;
        _unanswered.Remove(from);
        // Disks are put on record only after something was committed.
        if (notice.Index == LogIndex.Zero)
            _holders.Remove(from);
        else if (notice.IsCommitted || !notice.Configuration.Incarnations.IsEmpty)
            Holds(from, notice.IsCommitted ? notice.Index : FirstEntry);
        Require();
    }

    /// <summary>A member cannot be reached.</summary>
    public void Unreachable(NodeId member) => _unanswered.Remove(member);

    public void Tick()
    {
        if (_isOver)
            return;
        (RaftCore core, NodeDriverOptions options) = (_context.Core, _context.Options);
        bool isAdmitted = options.Incarnation != 0 && core.ConfigurationAt(core.Commit).IncarnationOf(options.Self) == options.Incarnation;
        _isOver = isAdmitted || (core.Commit > LogIndex.Zero && core.Commit >= _required);
        if (_isOver)
            _holders.Clear();
        if (_isOver || _context.State.Tick >= PatienceTimeouts * options.ElectionTicks)
            _unanswered.Clear();
        Require();
        if (_unanswered.Count == 0 || core.Leader != NodeId.None || core.Status.Last.Index != LogIndex.Zero)
            return;
        MemberNotice empty = new(options.Group, LogIndex.Zero, IsCommitted: true, _founders);
        foreach (NodeId member in _founders.Members().Where(member => member != options.Self))
            _context.Transport.SendMembers(member, empty);
    }

    private void Holds(NodeId member, LogIndex committed) => _holders[member] = LogIndex.Max(_holders.GetValueOrDefault(member), committed);

    private void Require()
    {
        foreach (NodeId holder in _isOver ? [] : _context.Options.TakeHolders?.Invoke() ?? [])
            Holds(holder, FirstEntry);
        LogIndex required = _holders.Count > 0 ? _holders.Values.Max() : _unanswered.Count > 0 ? FirstEntry : LogIndex.Zero;
        if (required != _required)
            _context.Core.RequireLog(_required = required);
        Refusal = _holders.Count == 0 ? null : Describe();
    }

    private string Describe()
    {
        string holders = MemberWords.Of(_holders.Keys);
        (string have, string survivor) = _holders.Count == 1 ? ("has", holders) : ("have", "the one of them with the newest log");
        return $"Member {_context.Options.Self} began with an empty data directory and founds no cluster, because {holders} {have} one. It waits for "
            + "a leader of that cluster; if that has gone on without it, add it as a new member. If a majority has lost its data there will be no "
            + $"leader: {QuorumLoss.Recovery(survivor)}";
    }
}
