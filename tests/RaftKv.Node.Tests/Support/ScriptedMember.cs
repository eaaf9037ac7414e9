using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Driver.StateTransfer;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Support;

/// <summary>
/// Member 1, with a disk and state machine that respond immediately, so that a test can play the other members message by message. It is either one
/// of three initial members or not yet admitted, and its state is either intact or untrusted.
/// </summary>
internal sealed class ScriptedMember : DrivenMember
{
    public const long Session = 77;

    private readonly CommandApplier _applier;
    private readonly Queue<NodeInput> _responses = new();

    public ScriptedMember(bool isInitialMember = true, bool isDistrusted = false, long incarnation = 0)
    {
        RaftRestore restored = new() { Configuration = isInitialMember ? Configuration.Of(1, 2, 3) : Configuration.Empty };
        RaftCore core = new(new RaftOptions { Self = Self, Session = Session, Incarnation = incarnation }, restored, new SplittableRandom(5));
        _applier = new CommandApplier(Machine, Self, Session, LogIndex.Zero);
        NodeDriverOptions options = new()
        {
            Self = Self,
            AdmittedAt = isInitialMember ? LogIndex.Zero : null,
            Session = Session,
            IsDistrusted = isDistrusted,
            Incarnation = incarnation,
            Host = Host,
        };
        Driver = new NodeDriver(options, core, this, this, this, this);
        Driver.Start();
    }

    public static NodeId Self => new(1);

    public static NodeId Leader => new(2);

    public override NodeDriver Driver { get; }

    public List<Message> Sent { get; } = [];

    /// <summary>The nodes that it has sent membership notices to, in order.</summary>
    public List<NodeId> Requested { get; } = [];

    /// <summary>The members that it has requested snapshots from, in order.</summary>
    public List<NodeId> FetchedFrom { get; } = [];

    /// <summary>Whether every fetch fails at once. Otherwise the test reports what happens to it.</summary>
    public bool FailsFetches { get; init; } = true;

    /// <summary>The members whose addresses the transport was given last.</summary>
    public Configuration Peers => Host.Members!;

    public ProposeRequest LastForwarded => Sent.OfType<ProposeRequest>().Last();

    public int Forwarded => Sent.OfType<ProposeRequest>().Count();

    public void Input(NodeInput input)
    {
        Driver.Handle(input);
        Driver.Pump();
        while (_responses.TryDequeue(out NodeInput? response))
        {
            Driver.Handle(response);
            Driver.Pump();
        }
    }

    public void Receive(Message message) => Input(new MessagesInput([message]));

    public void ReceiveHeartbeat(long term, long round = 1, bool isUrgentCopy = false)
    {
        Heartbeat heartbeat = new() { Header = new(default, Leader, Self, new Term(term)), Commit = LogIndex.Zero, Round = round };
        Input(new MessagesInput([heartbeat]) { AreUrgentCopies = isUrgentCopy });
    }

    /// <summary>The leader sends entries that begin the log, all of them committed.</summary>
    public void ReceiveEntries(long term, params Entry[] entries) => ReceiveEntries(term, entries, entries[^1].Index);

    /// <summary>The leader sends entries that begin the log, some of them committed.</summary>
    public void ReceiveEntries(long term, Entry[] entries, LogIndex commit) => Receive(new AppendRequest
    {
        Header = new(default, Leader, Self, new Term(term)),
        Previous = LogPosition.Zero,
        Commit = commit,
        Entries = entries,
    });

    public void ReceiveResponse(long term, ProposeStatus status) => Receive(new ProposeResponse
    {
        Header = new(default, Leader, Self, new Term(term)),
        Session = Session,
        Results = new[] { new ProposalResult(LastForwarded.Proposals.Span[0].RequestId, status, default, Leader) },
    });

    public static Entry Noop(long term, long index) =>
        new(new LogPosition(new Term(term), new LogIndex(index)), EntryKind.Noop, default);

    /// <summary>A change of members.</summary>
    public static Entry Members(long term, long index, Configuration configuration) => new(
        new LogPosition(new Term(term), new LogIndex(index)), EntryKind.Configuration, ConfigurationCodec.Encode(configuration));

    /// <summary>The command forwarded last, as the leader would append it.</summary>
    public Entry Appended(long term, long index) =>
        new(new LogPosition(new Term(term), new LogIndex(index)), EntryKind.Command, LastForwarded.Proposals.Span[0].Payload);

    public override void Persist(Ready ready)
    {
        Sent.AddRange(ready.SendAfterPersist.Span);
        _responses.Enqueue(new PersistedInput(ready.Number));
    }

    public override void Apply(ReadOnlyMemory<Entry> entries) => _responses.Enqueue(_applier.Apply([entries]));

    public override void Send(Message message) => Sent.Add(message);

    public override void SendMembers(NodeId to, MemberNotice notice) => Requested.Add(to);

    // No byte arrives, so there is no need for a receiver.
    public override ISnapshotSink Receive(long fetch) => new SnapshotIntake(null!, fetch, _responses.Enqueue);

    public override void FetchSnapshot(GroupId group, SnapshotOrder order, ISnapshotSink sink)
    {
        FetchedFrom.Add(order.From);
        if (FailsFetches)
            sink.Abort("it is unreachable");
    }

    // The disk does not respond, so nothing is fetched yet.
    public override void Distrust()
    {
    }
}
