using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Limits;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Support;

/// <summary>Member 1 of two, with lease reads and its own loop. The test plays the other member, and may advance time at any message.</summary>
internal sealed class LeasedLeader : DrivenMember, IDisposable
{
    private static readonly NodeId Self = new(1);
    private static readonly NodeId Other = new(2);

    private readonly CommandApplier _applier;
    private readonly NodeMetrics _metrics = new(new RaftNodeOptions());
    private readonly Queue<NodeInput> _responses = new();
    private readonly GroupDriverRunner _runner;
    private bool _hasResponded;

    public LeasedLeader(ManualTime time, TimeSpan tick)
    {
        RaftRestore restored = new() { Configuration = Configuration.Of(1, 2) };
        RaftCore core = new(new RaftOptions { Self = Self, Session = 1, LeaseReads = true }, restored, new SplittableRandom(5));
        _applier = new CommandApplier(Machine, Self, session: 1, LogIndex.Zero);
        Driver = new NodeDriver(new NodeDriverOptions { Self = Self, Session = 1, Host = Host }, core, this, this, this, this);
        Driver.Start();
        NodeStatusPublisher publisher = new(new LineLogger().CreateLogger(""), _metrics, Self, default);
        _runner = new GroupDriverRunner(
            () => Driver, static _ => null, new GroupStatusReporter(publisher, () => 0),
            new GroupMemoryShare(new EntryMemoryLimiter(1 << 20, 1 << 20, 1 << 10), testHooks: null), new LeaderLeaseClock(time, tick));
        _runner.PublishStatus();
    }

    public override NodeDriver Driver { get; }

    /// <summary>Called while a message is being sent.</summary>
    public Action<Message> Sending { get; set; } = _ => { };

    public void Input(NodeInput input)
    {
        _responses.Enqueue(input);
        while (_responses.Count > 0)
        {
            while (_responses.TryDequeue(out NodeInput? next))
                _runner.Handle(next);
            _runner.Pump();
        }
    }

    public override void Persist(Ready ready)
    {
        foreach (Message message in ready.SendAfterPersist.Span)
            Send(message);
        _responses.Enqueue(new PersistedInput(ready.Number));
        // A tick that arrives while the loop is busy is handled in the same round, before the pump.
        if (ready.SendAfterPersist.ToArray().Any(static message => message is VoteRequest))
            _responses.Enqueue(TickInput.Instance);
    }

    public override void Apply(ReadOnlyMemory<Entry> entries) => _responses.Enqueue(_applier.Apply([entries]));

    // The other member grants everything immediately, but responds to only one heartbeat.
    public override void Send(Message message)
    {
        Sending(message);
        MessageHeader back = new(default, Other, Self, message.Term);
        Message? response = message switch
        {
            PreVoteRequest => new PreVoteResponse { Header = back, Granted = true },
            VoteRequest => new VoteResponse { Header = back, Granted = true },
            AppendRequest append => new AppendResponse
            {
                Header = back, Match = new LogIndex(append.Previous.Index.Value + append.Entries.Length),
            },
            Heartbeat heartbeat when !_hasResponded => new HeartbeatResponse { Header = back, Round = heartbeat.Round },
            _ => null,
        };
        _hasResponded |= message is Heartbeat;
        if (response is not null)
            _responses.Enqueue(new MessagesInput([response]));
    }

    public void Dispose() => _metrics.Dispose();
}
