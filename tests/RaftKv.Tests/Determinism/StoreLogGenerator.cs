using RaftKv.Commands;
using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Storage.Mvcc;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Determinism;

/// <summary>Draws a log with every kind of command. It aims at the state of a member that applies the log, so that most commands succeed.</summary>
internal sealed class StoreLogGenerator(SplittableRandom random)
{
    private const int SessionCount = 5;
    private const int LeaseCount = 4;

    private readonly CommandGenerator _commands = new(random);
    private readonly List<ReadOnlyMemory<byte>> _payloads = [];
    private readonly Queue<StoreCommand> _restorePieces = new(random.Chance(0.3) ? DrawRestore(random) : []);

    public Command Next(KeyValueStateMachine machine, int format)
    {
        _commands.Revision = machine.Store.Revision;
        ReadOnlyMemory<byte> payload = _restorePieces.TryDequeue(out StoreCommand? piece)
            ? CommandCodec.Encode(piece)
            : random.Next(40) switch
            {
                0 => Bytes(random, 1 + random.Next(8)),
                < 6 when _payloads.Count > 0 => _payloads[^(1 + random.Next(Math.Min(30, _payloads.Count)))],
                < 12 => CommandCodec.Encode(DrawCommand(machine)),
                _ => CommandCodec.Encode(DrawCommand(machine), DrawStamp()),
            };
        _payloads.Add(payload);
        return new Command(new LogPosition(new Term(1), new LogIndex(_payloads.Count)), payload, format);
    }

    private static byte[] Bytes(SplittableRandom random, int length)
    {
        byte[] bytes = new byte[length];
        random.NextBytes(bytes.AsSpan(0, random.Next(length + 1)));
        return bytes;
    }

    // The pieces end in the middle of entries and of revisions.
    private static IEnumerable<StoreCommand> DrawRestore(SplittableRandom random)
    {
        BackupEntryWriter backup = new();
        backup.WriteLease(1, 5000, 100);
        backup.WriteRecord("r0"u8.ToArray(), Bytes(random, 10));
        for (int i = 0; i < 8; i++)
        {
            backup.WriteKeyVersion(new StoredVersion
            {
                Key = new[] { (byte)'k', (byte)('a' + i) },
                Value = Bytes(random, random.Next(300)),
                Revision = 5 + (i / 3),
                Order = i % 3,
                CreateRevision = 2,
                Version = 1 + i,
                Lease = i % 2,
            });
        }
        backup.WriteEnd(20);
        int pieceBytes = 100 + random.Next(300);
        return backup.WrittenMemory.ToArray().Chunk(pieceBytes).Select((piece, i) => new LoadBackupCommand(new byte[] { 1 }, i * pieceBytes, piece));
    }

    // Most slots stay unused, and a few sessions are busy enough to escape eviction.
    private WriteDeduplicationStamp DrawStamp() => new(
        SessionId: 1 + random.Next(random.Chance(0.9) ? 2 : SessionCount), Slot: random.Next(1 << random.Next(12)), Sequence: _payloads.Count + 1,
        CreatesSession: random.Chance(0.7));

    private StoreCommand DrawCommand(KeyValueStateMachine machine) => random.Next(30) switch
    {
        < 2 => new GrantLeaseCommand(DrawLease(), 1 + random.Next(5000)) { ReservedSpaceReason = Pick<ReservedSpaceAccessReason>() },
        2 => new RevokeLeaseCommand(DrawLease()),
        3 => DrawLeaseTimes(machine),
        4 => new UpdateRecordsCommand([DrawRecordChange()]),
        5 => DrawErasureStep(machine),
        6 => new WriteBlobsCommand(
            [new BlobChange(BlobNames.ForLease(DrawLease()), new LeaseRecord(900, 1, 900).Encode()), DrawRecordBlob()]),
        < 11 when machine.Metadata.Alarms is [var alarm, ..] => new ChangeAlarmCommand(alarm, clearsAlarm: true),
        7 => new ChangeAlarmCommand(
            new StoreAlarm { Kind = random.Chance(0.5) ? AlarmKind.NoSpace : AlarmKind.Corrupt, Member = new NodeId(1), EndsByItself = true },
            clearsAlarm: random.Chance(0.5)),
        < 16 => new OperationCommand(DrawPut()) { ReservedSpaceReason = random.Chance(0.2) ? Pick<ReservedSpaceAccessReason>() : default },
        < 19 => new OperationCommand(Operation.Nested(Transaction.Always(DrawRange(), DrawPut(), DrawRange()))),
        _ => _commands.Command(),
    };

    // The values range from empty ones to those that exceed a page, and the responses that a session keeps.
    private Operation DrawPut() => random.Next(8) switch
    {
        0 => Operation.Put(_commands.Key(), Array.Empty<byte>(), new PutOptions { KeepsValue = true, Lease = DrawLease() }),
        var kind => Operation.Put(
            _commands.Key(), Bytes(random, random.Next(1 << random.Next(13))),
            new PutOptions { KeepsLease = kind == 1, Lease = kind is 2 or 3 ? DrawLease() : 0, ReturnPrevious = random.Chance(0.3) }),
    };

    private Operation DrawRange() => Operation.Range(_commands.Range(), new RangeOptions
    {
        Limit = random.Next(4),
        SortBy = Pick<SortBy>(),
        Descending = random.Chance(0.5),
        CountOnly = random.Chance(0.1),
        ModRevisionMin = random.Chance(0.2) ? DrawRecentRevision() : 0,
        Revision = random.Chance(0.3) ? DrawRecentRevision() : 0,
    });

    private RecordLeaseTimesCommand DrawLeaseTimes(KeyValueStateMachine machine)
    {
        using MvccReadTransaction view = machine.Store.BeginRead();
        long[] remainingMillis = [0, 700, LeaseRemainingTime.NoDeadline, LeaseRemainingTime.UnusedLeaseMarker];
        LeaseRemainingTime[] times =
        [
            .. view.ListBlobs(BlobNames.LeasePrefix.Span, default, LeaseCount).Select(lease => new LeaseRemainingTime(
                BlobNames.ParseLeaseId(lease.Name.Span), LeaseRecord.Decode(lease.Value).GrantLogIndex, remainingMillis[random.Next(4)])),
        ];
        ClusterClockReading clock = new(new ClusterTime(_payloads.Count, 2 * _payloads.Count), [(new NodeId(1), _payloads.Count)]);
        return new RecordLeaseTimesCommand(term: random.Chance(0.9) ? 1 : 2, times, random.Chance(0.7) ? clock : null);
    }

    // The record of backups makes the store remember ended leases, and a rule makes it drop old values.
    private RecordChange DrawRecordChange() => random.Next(4) switch
    {
        0 => new RecordChange { Name = BlobNames.BackupRecordName, Value = Bytes(random, 4) },
        1 => new RecordChange { Name = "r0", IsDeletion = random.Chance(0.5), Version = random.Chance(0.3) ? 0 : null },
        _ => TransientValueRuleRecords.CreateRecordChange(_commands.Key(), new byte[random.Next(2)]),
    };

    private BlobChange DrawRecordBlob()
    {
        RecordChange record = DrawRecordChange();
        return new BlobChange(BlobNames.ForRecord(KeyRange.ToUtf8(record.Name)), StoredRecordTable.Encode(record.Value.Span, 1), random.Chance(0.5));
    }

    private EraseCommand DrawErasureStep(KeyValueStateMachine machine) => Pick<ErasureStep>() switch
    {
        ErasureStep.Erase => new EraseCommand(ErasureStep.Erase, DrawRecentRevision()),
        var step => new EraseCommand(step, machine.Metadata.ErasureRecord.Revision, memberId: random.Next(3)),
    };

    private long DrawRecentRevision() => Math.Max(1, _commands.Revision - random.Next(10));

    private long DrawLease() => 1 + random.Next(LeaseCount);

    private T Pick<T>()
        where T : struct, Enum
    {
        T[] values = Enum.GetValues<T>();
        return values[random.Next(values.Length)];
    }
}
