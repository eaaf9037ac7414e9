using System.Buffers;
using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Commands;

/// <summary>What the second format of the machine brought, as bytes. See <see cref="CommandCodecTests"/> for the rest.</summary>
public sealed class SecondFormatTests
{
    private static readonly StoreCommand[] _commands =
    [
        new OperationCommand(Operation.Put("k", "v", new PutOptions { Lease = -9, ReturnPrevious = true })),
        new OperationCommand(Operation.Put("k", "", new PutOptions { KeepsValue = true })),
        new OperationCommand(Operation.Put("k", "v", new PutOptions { KeepsLease = true })),
        new OperationCommand(Operation.Nested(Transaction.When(Compare.Lease("k").Equal(7)).Then(Operation.Delete("k")))),
        new OperationCommand(Operation.Nested(Transaction.Always(
            Operation.Range(KeyRange.All, new RangeOptions { SortBy = SortBy.CreateRevision, Limit = 1, ModRevisionMax = 9 }),
            Operation.Range(KeyRange.All, new RangeOptions { CountOnly = true }),
            Operation.Range(KeyRange.All, new RangeOptions { Descending = true, KeysOnly = true, CreateRevisionMin = 3 })))),
        new GrantLeaseCommand(long.MinValue, long.MaxValue),
        new RevokeLeaseCommand(5),
        new UpdateRecordsCommand(
        [
            new RecordChange { Name = "a", Value = "1"u8.ToArray(), Version = 0 },
            new RecordChange { Name = "ä", IsDeletion = true, Version = 7 },
            new RecordChange { Name = "c" },
        ]),
        new ChangeAlarmCommand(new StoreAlarm { Kind = AlarmKind.Corrupt, Member = new NodeId(3), EndsByItself = true }, clearsAlarm: false),
        new RecordLeaseTimesCommand(3, [new LeaseRemainingTime(1, 2, 3), new LeaseRemainingTime(-1, long.MaxValue, 0)]),
    ];

    [Fact]
    public void A_clock_reading_matches_its_documented_bytes_and_needs_the_sixth_format()
    {
        ClusterClockReading clock = new(new ClusterTime(4, 5), [(new NodeId(6), 7)]);

        ReadOnlyMemory<byte> bytes = CommandCodec.Encode(new RecordLeaseTimesCommand(9, [new LeaseRemainingTime(1, 2, 3)], clock));

        Assert.Equal([6, 16, 9, 1, 1, 0, 0, 0, 0, 0, 0, 0, 2, 3, 4, 5, 1, 6, 7], bytes.ToArray());
        Assert.Equal(OperationStatus.Done, CommandCodec.TryDecode(bytes, MachineFormat.Sixth, out StoreCommand? read));
        Assert.Equal(bytes.ToArray(), CommandCodec.Encode(read!).ToArray());
        Assert.Equal(OperationStatus.InvalidData, CommandCodec.TryDecode(bytes, MachineFormat.Fifth, out _));
    }

    [Fact]
    public void Second_format_commands_round_trip_and_are_rejected_before_that_format_is_active()
    {
        foreach (StoreCommand command in _commands)
        {
            ReadOnlyMemory<byte> bytes = CommandCodec.Encode(command);

            Assert.Equal(MachineFormat.Second, bytes.Span[0]);
            Assert.Equal(OperationStatus.Done, CommandCodec.TryDecode(bytes, MachineFormat.Second, out StoreCommand? read));
            Assert.Equal(bytes.ToArray(), CommandCodec.Encode(read!).ToArray());
            Assert.Equal(OperationStatus.InvalidData, CommandCodec.TryDecode(bytes, MachineFormat.First, out _));
        }
    }

    [Fact]
    public void Decoding_truncated_or_corrupt_bytes_never_throws() => Rounds.Run(2000, random =>
    {
        byte[] bytes = CommandCodec.Encode(_commands[random.Next(_commands.Length)]).ToArray();
        int length = random.Next(bytes.Length);
        Assert.Equal(OperationStatus.InvalidData, CommandCodec.TryDecode(bytes.AsMemory(0, length), MachineFormat.Second, out _));

        bytes[random.Next(bytes.Length)] ^= (byte)(1 << random.Next(8));
        if (CommandCodec.TryDecode(bytes, MachineFormat.Second, out StoreCommand? command) == OperationStatus.Done)
            Assert.Equal(OperationStatus.Done, CommandCodec.TryDecode(CommandCodec.Encode(command!), MachineFormat.Second, out _));
    });
}
