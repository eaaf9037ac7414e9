using RaftKv.Raft.Membership;
using RaftKv.Samples.RaftLoop;

namespace RaftKv.Raft.Tests.OwnLoop;

/// <summary>Source: samples/RaftLoop.</summary>
public sealed class SampleLoopTests
{
    [Fact]
    public void The_program_reads_all_its_lines_after_a_join_and_a_restart() =>
        Assert.Equal(0, typeof(LoopMember).Assembly.EntryPoint!.Invoke(null, [Array.Empty<string>()]));

    [Fact]
    public void Under_loss_and_crashes_the_members_agree_no_read_is_stale_and_the_core_has_no_warning()
    {
        for (ulong seed = 1; seed <= (ulong)Seeds.QuickRounds(40); seed++)
        {
            World world = new(seed) { HasFaults = true };
            world.Run(300, world.WriteAndRead);
            world.Start(3);
            world.Run(300, () =>
            {
                world.WriteAndRead();
                world.AddFourthMember();
            });
            world.HasFaults = false;
            world.Run(150, world.AddFourthMember);

            Assert.True(world is { History.Count: > 20, Reads: > 0, Fetches: > 0, Crashes: > 0 }, $"Seed {seed} has tested too little.");
            Assert.Distinct(world.History);
            Assert.All(world.Members.Values, member => Assert.Equal(world.History.Count, member.Lines.Count));
            Assert.All(world.Members.Values, member => Assert.Equal(4, member.Core.Status.Configuration.Voters.Length));
        }
    }

    [Fact]
    public void A_restarted_follower_loses_no_forwarded_write()
    {
        World world = new(seed: 1);
        for (int run = 1; run <= 2; run++)
        {
            world.Run(60);
            (int slot, LoopMember follower) = world.Members.First(member => member.Value.Core.Role == Role.Follower);
            world.Run(20, () => Assert.True(follower.Propose("line")));
            world.Run(20);
            Assert.Equal(20 * run, follower.Lines.Count);
            world.Start(slot);
        }
    }

    private sealed class World
    {
        private readonly ulong _seed;
        private readonly SplittableRandom _random;
        private readonly MemberDisk[] _disks;
        private readonly PriorityQueue<(int To, byte[] Bytes), int> _network = new();
        private int _now;
        private int _isolated = -1;
        private long _lastSession;

        public World(ulong seed)
        {
            _seed = seed;
            _random = new SplittableRandom(seed);
            Configuration initial = new([new NodeId(1), new NodeId(2), new NodeId(3)]);
            _disks = [new(11, initial), new(12, initial), new(13, initial), new(14, Configuration.Empty)];
            for (int slot = 0; slot < 3; slot++)
                Start(slot);
        }

        public SortedList<int, LoopMember> Members { get; } = [];

        /// <summary>Every line that any member has applied.</summary>
        public List<string> History { get; } = [];

        public bool HasFaults { get; set; }

        public int Reads { get; private set; }

        public int Fetches { get; private set; }

        public int Crashes { get; private set; }

        public void Start(int slot) => Members[slot] = new LoopMember(new NodeId(slot + 1), ++_lastSession, _disks[slot])
        {
            Send = (to, bytes) => Send(slot, (int)to.Value - 1, bytes),
            FetchSnapshot = from =>
            {
                Fetches++;
                return Fails(0.3) ? null : _disks[from.Value - 1].Snapshot;
            },
            Observe = happening => Assert.False(
                happening is LoopWarning or CoreFaulted, $"Seed {_seed}: {(happening as LoopWarning)?.Message}{(happening as CoreFaulted)?.Reason}"),
        };

        public void WriteAndRead()
        {
            Members[_random.Next(Members.Count)].Propose($"line {_now}");
            int appliedBefore = History.Count;
            Members[_random.Next(Members.Count)].Read(lines =>
            {
                Assert.False(lines?.Count < appliedBefore, $"Seed {_seed}: a read is stale.");
                Reads += lines is null ? 0 : 1;
            });
        }

        public void AddFourthMember()
        {
            foreach (LoopMember member in Members.Values.Where(member => !member.Core.Status.Configuration.IsMember(new NodeId(4))))
                member.Core.ChangeMembership([new MemberChange(MemberChangeKind.Join, new NodeId(4))]);
        }

        public void Run(int ticks, Action? eachTick = null)
        {
            for (int end = _now + ticks; _now < end; _now++)
            {
                if (Fails(0.02))
                    _isolated = _random.Next(8);
                eachTick?.Invoke();
                while (_network.TryPeek(out (int To, byte[] Bytes) message, out int due) && due <= _now)
                    Members[message.To].Receive(_network.Dequeue().Bytes);
                for (int slot = 0; slot < Members.Count; slot++)
                    Step(slot);
            }
        }

        private void Step(int slot)
        {
            LoopMember member = Members[slot];
            int checkedLines = member.Lines.Count;
            try
            {
                member.Core.Tick();
                member.Pump();
            }
            catch (OperationCanceledException)
            {
                Crashes++;
                Start(slot);
            }
            for (int i = checkedLines; i < member.Lines.Count; i++)
            {
                if (i == History.Count)
                    History.Add(member.Lines[i]);
                Assert.True(History[i] == member.Lines[i], $"Seed {_seed}: the members differ in line {i}.");
            }
        }

        // Messages leave both before and after a write, so a crash here interrupts a Ready on either side of its write.
        private void Send(int from, int to, byte[] bytes)
        {
            if (Fails(0.003))
                throw new OperationCanceledException();
            if (Fails(0.1) || (HasFaults && (from == _isolated || to == _isolated)))
                return;
            _network.Enqueue((to, bytes), _now + (Fails(0.1) ? _random.Next(5) : 0));
            if (Fails(0.05))
                _network.Enqueue((to, bytes), _now + _random.Next(40));
        }

        private bool Fails(double chance) => HasFaults && _random.Chance(chance);
    }
}
