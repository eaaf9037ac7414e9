using RaftKv.Node.Driver;
using RaftKv.Node.Driver.Inputs;
using RaftKv.Node.Limits;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Workers;
using RaftKv.Raft;
using RaftKv.Raft.Membership;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Tests.Support;

/// <summary>Three members on the test's thread, with instant disks and links. Each input takes the way that it takes in the loop.</summary>
internal sealed class SharedHostGroup : IDisposable
{
    public const int ElectionTicks = 10;

    private readonly NodeMetrics _metrics = new(new RaftNodeOptions());
    private readonly Queue<(Member To, NodeInput Input)> _inputs = new();
    private readonly Member[] _members;

    /// <summary>Elects a leader, and lets the group become idle.</summary>
    /// <param name="sharesHost">Whether the members run as on a host with many groups.</param>
    public SharedHostGroup(bool sharesHost = true)
    {
        _members = [.. Enumerable.Range(1, 3).Select(id => new Member(this, new NodeId(id), sharesHost))];
        Tick(5 * ElectionTicks);
        Leader = _members.Single(static member => member.Status.Raft.Role == Role.Leader);
        Followers = [.. _members.Except([Leader])];
    }

    public Member Leader { get; }

    public Member[] Followers { get; }

    public List<Message> Sent { get; } = [];

    public void Tick(int count = 1)
    {
        for (int i = 0; i < count; i++)
        {
            // The leader's heartbeats arrive after the followers' ticks.
            Array.ForEach(_members, member => _inputs.Enqueue((member, TickInput.Instance)));
            Run();
        }
    }

    public void Post(Member to, NodeInput input)
    {
        _inputs.Enqueue((to, input));
        Run();
    }

    public void Dispose() => _metrics.Dispose();

    private void Run()
    {
        while (_inputs.TryDequeue(out (Member To, NodeInput Input) next))
            next.To.Handle(next.Input);
    }

    internal sealed class Member : DrivenMember
    {
        private readonly SharedHostGroup _group;
        private readonly CommandApplier _applier;
        private readonly NodeStatusPublisher _publisher;
        private readonly GroupDriverRunner _runner;

        public Member(SharedHostGroup group, NodeId id, bool sharesHost)
        {
            (_group, Id) = (group, id);
            RaftRestore restored = new() { Configuration = Configuration.Of(1, 2, 3) };
            RaftCore core = new(
                new RaftOptions { Self = id, Session = 1, ElectionTicks = ElectionTicks }, restored, new SplittableRandom((ulong)id.Value));
            _applier = new CommandApplier(Machine, id, session: 1, LogIndex.Zero);
            _publisher = new NodeStatusPublisher(new LineLogger().CreateLogger(""), group._metrics, id, default);
            NodeDriverOptions options = new() { Self = id, Session = 1, Host = Host, ElectionTicks = ElectionTicks, SharesHost = sharesHost };
            Driver = new NodeDriver(options, core, this, this, this, _publisher);
            Driver.Start();
            GroupMemoryShare memory = new(new EntryMemoryLimiter(1 << 20, 1 << 20, 1 << 10), testHooks: null, sharesHost ? new CorePools(1) : null);
            _runner = new GroupDriverRunner(() => Driver, static _ => null, new GroupStatusReporter(_publisher, () => 0), memory, leaseClock: null);
            _runner.PublishStatus();
        }

        public NodeId Id { get; }

        public override NodeDriver Driver { get; }

        public RaftNodeStatus Status => _publisher.Status;

        public bool IsCutOff { get; set; }

        /// <summary>How often the loop would have loaded the driver.</summary>
        public int Visits { get; private set; }

        public void Handle(NodeInput input)
        {
            Message? response = null;
            InputDeferrer deferrer = _runner.Deferrer;
            if (input is MessagesInput { Messages: [var message] } ? deferrer.TryDefer(message, out response) : deferrer.TryDefer(input))
            {
                if (response is not null)
                    Send(response);
                return;
            }
            Visits++;
            _runner.Handle(input);
            _runner.Pump();
        }

        public override void Persist(Ready ready)
        {
            _group._inputs.Enqueue((this, new PersistedInput(ready.Number)));
            foreach (Message message in ready.SendAfterPersist.Span)
                Send(message);
        }

        public override void Apply(ReadOnlyMemory<Entry> entries) => _group._inputs.Enqueue((this, _applier.Apply([entries])));

        public override void Send(Message message)
        {
            _group.Sent.Add(message);
            Member to = _group._members[message.To.Value - 1];
            if (!IsCutOff && !to.IsCutOff)
                _group._inputs.Enqueue((to, new MessagesInput([message])));
        }
    }
}
