using System.Text;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;
using RaftKv.Raft.Tests.Harness;
using RaftKv.Raft.Tests.Schedules;

namespace RaftKv.Raft.Tests.Traces;

/// <summary>
/// The state of a trace or schedule: the members, the messages in flight and the invariant checker. Commands for a stopped member are ignored.
/// </summary>
internal sealed class RaftTraceWorld(TraceOutput output)
{
    private const int StepsPerSweep = 8;

    private readonly List<TestMember> _members = [];
    private readonly Dictionary<NodeId, long> _wipes = [];
    private readonly ReadyRecycler _handBacks = new();
    private TraceSettings _settings = new(new TraceArguments("nodes 0"));
    private int _steps;
    private long _lastRequest;

    public TraceOutput Output { get; } = output;

    public Claims Claims { get; private set; } = new([], _ => 0, leases: false);

    public List<Message> InFlight { get; } = [];

    /// <summary>The links that drop new messages. Messages already in flight still arrive.</summary>
    public HashSet<(NodeId From, NodeId To)> Cut { get; } = [];

    /// <summary>Members whose writes wait for the command "persist".</summary>
    public HashSet<NodeId> SlowDisks { get; } = [];

    /// <summary>Whether applying waits for the command "apply", and reading the log for "logread".</summary>
    public bool SlowMachines { get; set; }

    /// <summary>The message that is being handled.</summary>
    public Message? Received { get; private set; }

    public int SnapshotCount { get; private set; }

    public IReadOnlyList<TestMember> Members => _members;

    public TestMember this[NodeId id] => Find(id) ?? throw new FormatException($"there is no member {id}");

    public TestMember? Find(NodeId id) => _members.Find(member => member.Id == id);

    /// <summary>Returns the leader with the highest term, or null.</summary>
    public TestMember? Leader()
    {
        TestMember? latest = null;
        foreach (TestMember member in _members)
        {
            if (member.IsUp && member.Core.Role == Role.Leader && (latest is null || member.Core.Term > latest.Core.Term))
                latest = member;
        }
        return latest;
    }

    public void Found(TraceSettings settings)
    {
        _settings = settings;
        SlowMachines = settings.SlowMachines;
        Claims = new Claims(_members, IncarnationOf, settings.LeaseReads);
        Configuration bootstrap = settings.Bootstrap();
        foreach (NodeId id in bootstrap.Members())
            AddMember(id, bootstrap);
    }

    public void AddMember(NodeId id, Configuration configuration)
    {
        TestMember member = new(id, new TestDisk(configuration), run => _settings.OptionsOf(id, run, IncarnationOf(id)), _settings.Seed);
        member.Sent = message => Sent(member, message);
        member.Written = (writer, batch) => Claims.Wrote(writer, batch);
        member.AppliedEntry = entry => Claims.Applied(member, entry);
        member.Taken = ready => Taken(member, ready);
        if (_settings.SlowDisks)
            SlowDisks.Add(id);
        _members.Add(member);
        Claims.Started(member);
        Speak();
    }

    /// <summary>Returns a member's current disk identity, or 0 if disk identities are disabled.</summary>
    public long IncarnationOf(NodeId id) => _settings.Incarnations ? 100 * id.Value + _wipes.GetValueOrDefault(id) : 0;

    /// <summary>Whether the voters that still have their recorded disks, and meet a condition, form a quorum.</summary>
    public bool HasIntactQuorum(Configuration configuration, Func<TestMember, bool> counts)
    {
        Ballot[] intact = [.. _members.Select(each => new Ballot(each.Id, configuration.Admits(each.Id, IncarnationOf(each.Id)) && counts(each)))];
        return JointQuorum.VoteResult(configuration, intact) == VoteResult.Won;
    }

    /// <summary>Lets every member process its pending work, except writes to slow disks, and checks every invariant.</summary>
    public void Work()
    {
        foreach (TestMember member in _members)
        {
            if (!member.IsUp)
                continue;
            member.Drain();
            while (member.HasPending && Advance(member))
                member.Drain();
            Claims.Observe(member);
            member.History.Observe(member.Core);
        }
        Claims.NextStep();
        if (++_steps % StepsPerSweep == 0)
            _handBacks.Sweep(_members, InFlight);
    }

    public void Tick(TestMember member)
    {
        if (!member.IsUp)
            return;
        Claims.Ticked(member);
        member.Core.Tick();
        Work();
    }

    /// <summary>Delivers a message. With keep, the message also stays in flight.</summary>
    public void Deliver(Message message, bool keep = false)
    {
        if (!keep)
            InFlight.Remove(message);
        if (Find(message.To) is not { IsUp: true } to)
            return;
        Received = message;
        Claims.Received(to, message);
        to.Core.Receive(message);
        Work();
        Received = null;
    }

    /// <summary>Delivers a heartbeat to a member whose core is paused for a snapshot installation. The heartbeat stays in flight.</summary>
    public void DeliverWhileInstalling(Heartbeat heartbeat)
    {
        if (Find(heartbeat.To) is not { IsUp: true, HasSnapshotOrder: true } to || to.Core.RespondWhileInstalling(heartbeat) is not { } response)
            return;
        Claims.Received(to, heartbeat);
        Sent(to, response);
        Work();
    }

    /// <summary>Delivers an impossible message, and checks that it is rejected and counted without any other change.</summary>
    public void Garble(Message damaged, NodeId to)
    {
        if (Find(to) is not { IsUp: true } member)
            return;
        string before = StateDigest.Of(member.Core);
        long refused = member.Core.Status.RefusedMessages;
        ReceiveStatus status = member.Core.Receive(damaged);
        bool isRefused = status != ReceiveStatus.Accepted && member.Core.Status.RefusedMessages == refused + 1;
        if (!isRefused || StateDigest.Of(member.Core) != before)
            throw new ClaimViolatedException("an impossible message is refused, counted and changes nothing", $": {status} {damaged.Kind}");
        Work();
    }

    /// <summary>Proposes commands. Their request IDs follow the last one of any member, unless the first ID is given.</summary>
    public ProposeResult Propose(TestMember member, IEnumerable<string> words, long firstId = 0)
    {
        Proposal[] batch = [.. words.Select((word, i) => new Proposal(firstId == 0 ? ++_lastRequest : firstId + i, Encoding.UTF8.GetBytes(word)))];
        Claims.Proposed(batch);
        return member.Core.Propose(batch);
    }

    /// <summary>Requests a read index on a member. Returns the request ID and the immediate status.</summary>
    public (long Request, ReadStatus Status) Read(TestMember member)
    {
        long request = ++_lastRequest;
        Claims.ReadAsked(member.Id, request);
        return (request, member.Core.Read(request));
    }

    public void Fetch(TestMember member)
    {
        SnapshotCount += member.HasSnapshotOrder ? 1 : 0;
        member.FetchSnapshot(id => this[id]);
    }

    public void Crash(TestMember member)
    {
        Claims.Crashed(member);
        member.Crash();
        Speak();
    }

    public void Restart(TestMember member)
    {
        member.Restart();
        Claims.Started(member);
        Speak();
    }

    /// <summary>The disk of a member that is down is replaced by an empty one, with another identity.</summary>
    public void Wipe(TestMember member, bool waits = false)
    {
        _wipes[member.Id] = _wipes.GetValueOrDefault(member.Id) + 1;
        member.Wipe(waits ? Configuration.Empty : member.Disk.Bootstrap);
    }

    // Tells the members which formats their running peers support, as a connection handshake would.
    private void Speak()
    {
        if (!_settings.Speaks)
            return;
        SortedList<NodeId, LogFormatRange> spoken = [];
        foreach (TestMember member in _members.Where(member => member.IsUp))
            spoken.Add(member.Id, member.Core.Protocol.Options.Formats);
        foreach (TestMember member in _members.Where(member => member.IsUp))
            member.Core.PeersSpeak(spoken);
    }

    private bool Advance(TestMember member)
    {
        if (SlowDisks.Contains(member.Id))
            return false;
        bool moved = member.PersistOne();
        if (!SlowMachines)
            moved |= member.ReadLogOne() | member.ApplyOne();
        return moved;
    }

    private void Sent(TestMember member, Message message)
    {
        Output.Sent(message);
        Claims.Sent(member, message);
        if (!Cut.Contains((message.From, message.To)))
            InFlight.Add(message);
    }

    // The reason ends with the member's state, which differs from run to run.
    private static ClaimViolatedException Broken(string reason)
    {
        int state = reason.IndexOf(" [", StringComparison.Ordinal);
        return state < 0 ? new ClaimViolatedException(reason) : new ClaimViolatedException(reason[..state], reason[state..]);
    }

    private void Taken(TestMember member, Ready ready)
    {
        if (_settings.HandsBack)
            _handBacks.Took(member.Core, ready);
        Output.Taken(member.Id, ready);
        foreach (ReadResult read in ready.Reads.Span)
            Claims.ReadAnswered(member, read, Received);
        foreach (RaftEvent @event in ready.Events.Span)
        {
            if (@event is CoreFaulted fault)
                throw Broken(fault.Reason);
        }
    }
}
