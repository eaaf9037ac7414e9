using System.Buffers.Binary;
using System.Net;
using RaftKv.Node.Tests.Support;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;
using RaftKv.Testing.Disk;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="NodeHost"/>: the shared log does not grow with the number of groups, and keeps what a group needs.</summary>
public sealed class SharedLogReleaseTests : IAsyncDisposable
{
    private const int SegmentBytes = 64 * 1024;
    private const int CommandBytes = 2000;

    // Two sealed files, the current one, the next one and two spares.
    private const int SmallLogBytesMax = 6 * SegmentBytes;

    private readonly SplittableRandom _random = new(1);
    private readonly Dictionary<long, SimulatedDisk> _disks = [];
    private readonly Dictionary<long, ReservedPort> _ports = [];
    private readonly Dictionary<long, NodeHost> _hosts = [];
    private readonly Dictionary<(long Host, long Group), IStateMachine> _machines = [];
    private readonly Dictionary<long, List<byte[]>> _written = [];

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(1)]
    [InlineData(32 << 20)]
    public async Task The_log_of_many_busy_groups_shrinks_to_a_few_files(long checkpointBytes)
    {
        await OpenAsync(host: 1, groupCount: 40, (_, _) => new Checksum { CheckpointBytes = checkpointBytes });
        await WriteAsync(Groups(40), rounds: 15);
        await Until.True(() => LogBytes(1) <= SmallLogBytesMax, "the log has shrunk");

        await CrashAsync(1);
        await OpenAsync(host: 1, groupCount: 40, (_, _) => new Checksum());
        await AssertStatesAsync(1, Groups(40));
    }

    [Fact]
    public async Task A_group_writes_no_early_checkpoint_until_its_new_entries_are_larger_than_its_last_checkpoint()
    {
        await OpenAsync(host: 1, groupCount: 11, (group, _) => new Checksum { PaddingBytes = group == 1 ? 40 * CommandBytes : 0 });
        Checksum large = (Checksum)_machines[(1, 1)];
        await Until.True(async () => await WriteAsync(Groups(11), rounds: 1) && large.SaveCount > 0, "the first checkpoint is written");
        int commandCount = large.SavedCommandCount;
        await Until.True(async () => await WriteAsync(Groups(11), rounds: 5) && large.SaveCount > 1, "the second checkpoint is written");
        Assert.InRange(large.SavedCommandCount - commandCount, 38, int.MaxValue);
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData(100 * CommandBytes, false)]
    [InlineData(CommandBytes, true)]
    public async Task A_custom_machine_with_few_entries_writes_an_early_checkpoint_only_if_it_reports_a_smaller_one(int? bytes, bool isAsked)
    {
        SizedMachine machine = new(bytes);
        await OpenAsync(host: 1, groupCount: 11, (group, _) => group == 1 ? machine : new Checksum());
        await WriteAsync([1], rounds: 1);
        await Until.True(() => machine.CheckpointCount == 1, "the machine has written the checkpoint that was due");
        await WriteAsync(Groups(11), rounds: 2);
        await WriteAsync(Groups(11)[1..], rounds: 30);
        await Until.True(() => LogBytes(1) <= SmallLogBytesMax, "the log has shrunk");
        await _hosts[1].DisposeAsync();
        Assert.Equal(isAsked, machine.CheckpointCount > 1);
    }

    [Long]
    [Fact]
    public async Task Stopped_groups_lagging_members_and_machines_without_snapshots_keep_their_entries_through_crashes()
    {
        const int GroupCount = 12;
        long[] groups = Groups(GroupCount);
        static IStateMachine Create(long group, IStorageDirectory files) => group switch
        {
            1 => new ListMachine(),
            2 => new ListMachine(files, 5),
            _ => new Checksum { CheckpointBytes = group % 2 == 0 ? 1 : 32 << 20 },
        };
        for (long host = 1; host <= 3; host++)
            _ports[host] = new ReservedPort();
        for (long host = 1; host <= 3; host++)
            await OpenAsync(host, GroupCount, Create);
        await WriteAsync(groups, rounds: 2);
        await AssertStatesAsync(3, groups);

        await CrashAsync(3);
        await WriteAsync(groups, rounds: 4);
        for (long host = 1; host <= 2; host++)
            await _hosts[host].Find(new GroupId(3))!.DisposeAsync();
        await WriteAsync(groups[3..], rounds: 20);
        await Until.True(() => groups[3..].All(group => ((Checksum)_machines[(1, group)]).SaveCount > 0), "every busy group has a checkpoint");
        await CrashAsync(1);
        await CrashAsync(2);
        for (long host = 1; host <= 3; host++)
            await OpenAsync(host, GroupCount, Create);
        for (long host = 1; host <= 3; host++)
            await AssertStatesAsync(host, groups);
        Assert.All(groups[2..], group => Assert.Equal(0, ((Checksum)_machines[(3, group)]).SnapshotCount));

        await WriteAsync(groups[3..], rounds: 20);
        long neededBytes = 3 * 6 * CommandBytes;
        await Until.True(() => _hosts.Keys.All(host => LogBytes(host) <= SmallLogBytesMax + (4 * neededBytes)), "the logs have shrunk");
        await CrashAsync(1);
        await OpenAsync(host: 1, GroupCount, Create);
        await AssertStatesAsync(1, groups);
    }

    public async ValueTask DisposeAsync()
    {
        foreach (NodeHost host in _hosts.Values)
            await host.DisposeAsync();
        foreach (ReservedPort port in _ports.Values)
            port.Dispose();
    }

    private static long[] Groups(int count) => [.. Enumerable.Range(1, count).Select(group => (long)group)];

    private long LogBytes(long host) => _disks[host].TotalBytesUnderPathPrefix("wal/");

    private async Task OpenAsync(long host, int groupCount, Func<long, IStorageDirectory, IStateMachine> createMachine)
    {
        _disks.TryAdd(host, new SimulatedDisk(new SplittableRandom((ulong)host)));
        _hosts[host] = await NodeHost.OpenAsync(
            new RaftNodeOptions
            {
                NodeId = new NodeId(host),
                Storage = _disks[host].Root,
                ListenSocket = _ports.GetValueOrDefault(host)?.Bind(),
                Members = _ports.ToDictionary(port => new NodeId(port.Key), port => (EndPoint)port.Value.Address),
                LogSegmentBytes = SegmentBytes,
                TickInterval = TimeSpan.FromMilliseconds(10),
                ElectionTicks = 30,
                RequestTimeout = Until.WaitLimit,
            },
            Token);
        foreach (long group in Groups(groupCount))
        {
            await _hosts[host].StartGroupAsync(new GroupId(group), [], files => _machines[(host, group)] = createMachine(group, files), Token);
            (_machines[(host, group)] as Checksum)?.OnStarted();
        }
    }

    // The power fails at the next disk operation, so the host's shutdown writes nothing.
    private async Task CrashAsync(long host)
    {
        _disks[host].Faults = static _ => DiskFault.Crash;
        await _hosts[host].DisposeAsync();
        _disks[host].Faults = null;
        _disks[host].Crash();
    }

    private async Task<bool> WriteAsync(long[] groups, int rounds)
    {
        for (int round = 0; round < rounds; round++)
        {
            await Task.WhenAll(groups.Select(group =>
            {
                byte[] command = new byte[CommandBytes];
                _random.NextBytes(command);
                _written.TryAdd(group, []);
                _written[group].Add(command);
                return _hosts[1].Find(new GroupId(group))!.ProposeAsync(command, Token).AsTask();
            }));
        }
        return true;
    }

    private async Task AssertStatesAsync(long host, long[] groups)
    {
        foreach (long group in groups)
        {
            await _hosts[host].Find(new GroupId(group))!.ReadBarrierAsync(Token);
            if (_machines[(host, group)] is Checksum checksum)
                Assert.Equal(_written[group].Aggregate(0L, (sum, command) => Checksum.Add(sum, command)), checksum.Value);
            else
                Assert.Equal(_written[group], ((ListMachine)_machines[(host, group)]).Commands);
        }
    }

    private sealed class SizedMachine(long? checkpointBytes) : IStateMachine
    {
        public LogPosition Applied { get; private set; }

        public LogPosition Durable { get; private set; }

        public bool CheckpointDue => CheckpointCount == 0 && Applied != LogPosition.Zero;

        public long? LastCheckpointBytes => checkpointBytes;

        public int CheckpointCount { get; private set; }

        public void Apply(ReadOnlySpan<Command> commands, ICommandResults results) => Applied = commands[^1].Position;

        public void Checkpoint() => (Durable, CheckpointCount) = (Applied, CheckpointCount + 1);
    }

    private sealed class Checksum : InMemoryStateMachine
    {
        private long _value;
        private int _commandCount;
        private bool _isStarted;

        public int PaddingBytes { get; init; }

        public long Value => Read(() => _value);

        public int SaveCount { get; private set; }

        public int SavedCommandCount { get; private set; }

        public int SnapshotCount { get; private set; }

        public static long Add(long sum, ReadOnlySpan<byte> command) => unchecked((31 * sum) + BinaryPrimitives.ReadInt64LittleEndian(command));

        public void OnStarted() => _isStarted = true;

        protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command)
        {
            (_value, _commandCount) = (Add(_value, command), _commandCount + 1);
            return default;
        }

        protected override void Save(Stream destination)
        {
            destination.Write(BitConverter.GetBytes(_value));
            destination.Write(new byte[PaddingBytes]);
            SavedCommandCount = _commandCount;
            SaveCount++;
        }

        protected override void Load(Stream source)
        {
            using BinaryReader reader = new(source);
            _value = reader.ReadInt64();
            reader.ReadBytes(PaddingBytes);
            SnapshotCount += _isStarted ? 1 : 0;
        }
    }
}
