using System.Buffers;
using System.Diagnostics;
using System.Text;
using System.Text.Unicode;
using RaftKv.Housekeeping;
using RaftKv.Machine;
using RaftKv.Raft;
using RaftKv.Records;
using RaftKv.Transactions;

namespace RaftKv.Commands;

/// <summary>
/// Encodes commands as log entries. The first byte is the lowest <see cref="MachineFormat"/> that supports everything the command uses. Decoding
/// rejects a command that is newer than the active format, because members of older builds could not apply it.
/// </summary>
/// <remarks>
/// One tagged command follows the format. A new command takes the next tag, and <see cref="MinFormatOf"/> gives its first format. Existing encodings
/// never change. Keys, values and lists are length-prefixed. Decoding never throws, and allocates at most a small multiple of the input size.
/// </remarks>
internal static class CommandCodec
{
    /// <summary>The maximum nesting depth of transactions. It is slightly more than the largest allowed operation limit permits.</summary>
    public const int DepthMax = 256;

    /// <summary>The maximum number of comparisons or operations in one list. It is far above every configurable limit.</summary>
    public const int ListMax = 1 << 16;

    /// <summary>The maximum initial capacity of a decoded list, so that a forged count cannot cause a large allocation.</summary>
    public const int InitialCapacityMax = 16;

    private const byte PutTag = 1;
    private const byte DeleteTag = 2;
    private const byte RangeTag = 3;
    private const byte TransactionTag = 4;
    private const byte CompactTag = 5;
    private const byte ExtendedPutTag = 6;
    private const byte GrantLeaseTag = 7;
    private const byte RevokeLeaseTag = 8;
    private const byte ReadLeasesTag = 9;
    private const byte ExtendedRangeTag = 10;
    private const byte ChangeRecordsTag = 11;
    private const byte SessionTag = 12;
    private const byte ChangeAlarmTag = 13;
    private const byte WriteBlobsTag = 14;
    private const byte LoadTag = 15;
    private const byte ReadClockTag = 16;
    private const byte EraseTag = 17;
    private const byte ReserveTag = 18;

    private const byte KeepsValueFlag = 2;
    private const byte KeepsLeaseFlag = 4;

    private const byte CountOnlyFlag = 2;
    private const byte DescendingFlag = 4;

    /// <summary>The format that introduced a tag.</summary>
    private static byte MinFormatOf(byte tag) => tag switch
    {
        <= CompactTag => MachineFormat.First,
        <= WriteBlobsTag => MachineFormat.Second,
        LoadTag => MachineFormat.Fourth,
        ReadClockTag => MachineFormat.Sixth,
        EraseTag => MachineFormat.Seventh,
        _ => MachineFormat.Eighth,
    };

    /// <summary>Measures a command before it is written with <see cref="Write(StoreCommand, FieldWriter, in SessionStamp)"/>.</summary>
    public static void Measure(StoreCommand command, FieldWriter writer, in SessionStamp stamp = default) => WriteCommand(writer, command, stamp);

    /// <summary>Writes a command.</summary>
    /// <param name="command">The command.</param>
    /// <param name="measured">The writer that was passed to <see cref="Measure"/>.</param>
    /// <param name="stamp">The session stamp that was passed to <see cref="Measure"/>.</param>
    public static ReadOnlyMemory<byte> Write(StoreCommand command, FieldWriter measured, in SessionStamp stamp = default)
    {
        measured.Begin();
        WriteCommand(measured, command, stamp);
        return measured.Detach();
    }

    public static ReadOnlyMemory<byte> Write(StoreCommand command, in SessionStamp stamp = default)
    {
        FieldWriter writer = new();
        Measure(command, writer, stamp);
        return Write(command, writer, stamp);
    }

    /// <summary>Reads a command and ignores its session stamp.</summary>
    /// <inheritdoc cref="TryRead(ReadOnlyMemory{byte}, int, out StoreCommand?, out SessionStamp)"/>
    public static OperationStatus TryRead(ReadOnlyMemory<byte> source, int format, out StoreCommand? command) =>
        TryRead(source, format, out command, out _);

    /// <summary>Reads a command.</summary>
    /// <param name="source">The encoded command. The decoded command refers to this memory.</param>
    /// <param name="format">The machine format that is active at the command's log entry.</param>
    /// <param name="command">The command, or null if any part of it is invalid in that format.</param>
    /// <param name="stamp">The session stamp. Its session is 0 if the command has none.</param>
    public static OperationStatus TryRead(ReadOnlyMemory<byte> source, int format, out StoreCommand? command, out SessionStamp stamp)
    {
        FieldReader reader = new(source);
        command = null;
        byte tag = ReadHeader(ref reader, format, out stamp);
        StoreCommand? read = tag == ReserveTag ? ReadWithReserve(ref reader) : ReadCommand(ref reader, tag);
        if (read is null || !reader.Complete)
            return OperationStatus.InvalidData;
        command = read;
        return OperationStatus.Done;
    }

    /// <summary>
    /// Reads a plain put, the most common command, without allocating. A plain put has no lease, keeps nothing of the old pair and returns only its
    /// revision. Returns false for other commands, which need <see cref="TryRead(ReadOnlyMemory{byte}, int, out StoreCommand?, out SessionStamp)"/>.
    /// </summary>
    public static bool TryReadPut(
        ReadOnlyMemory<byte> source, int format, out SessionStamp stamp, out ReadOnlyMemory<byte> key, out ReadOnlyMemory<byte> value)
    {
        FieldReader reader = new(source);
        (key, value) = (default, default);
        if (ReadHeader(ref reader, format, out stamp) != PutTag || reader.Flag())
            return false;
        (key, value) = (ReadKey(ref reader), reader.Bytes());
        return reader.Complete;
    }

    /// <summary>Whether the bytes begin with the tag of a command that may compact the history.</summary>
    public static bool IsCompaction(ReadOnlyMemory<byte> source, int format)
    {
        FieldReader reader = new(source);
        return ReadHeader(ref reader, format, out _) is CompactTag or EraseTag;
    }

    // Returns the command's tag, or the invalid tag 0 if the command's format is not active.
    private static byte ReadHeader(ref FieldReader reader, int format, out SessionStamp stamp)
    {
        stamp = default;
        reader.Format = reader.Byte();
        if (reader.Format < MachineFormat.First || reader.Format > Math.Min(format, MachineFormat.Newest))
            return 0;
        byte tag = ReadTag(ref reader);
        if (tag != SessionTag)
            return tag;
        stamp = ReadStamp(ref reader);
        return ReadTag(ref reader);
    }

    private static StoreCommand? ReadWithReserve(ref FieldReader reader)
    {
        ReserveUse use = (ReserveUse)reader.Byte();
        StoreCommand? command = ReadCommand(ref reader, ReadTag(ref reader));
        if (use is not (ReserveUse.Step or ReserveUse.Release) || command is not (OperationCommand or GrantLeaseCommand))
            return null;
        command.Reserve = use;
        return command;
    }

    private static StoreCommand? ReadCommand(ref FieldReader reader, byte tag) => tag switch
    {
        CompactTag => new CompactCommand(reader.Fixed()),
        GrantLeaseTag => new GrantLeaseCommand(reader.Fixed(), reader.Varint(long.MaxValue)),
        RevokeLeaseTag => new RevokeLeaseCommand(reader.Fixed()),
        ChangeRecordsTag => new ChangeRecordsCommand(ReadChanges(ref reader)),
        ReadLeasesTag => new ReadLeasesCommand(reader.Varint(long.MaxValue), ReadReadings(ref reader)),
        ReadClockTag => new ReadLeasesCommand(reader.Varint(long.MaxValue), ReadReadings(ref reader), ClockReading.Read(ref reader)),
        ChangeAlarmTag => ReadAlarm(ref reader),
        EraseTag => ReadErasure(ref reader),
        WriteBlobsTag => ReadBlobs(ref reader),
        LoadTag => new LoadCommand(reader.Bytes(), reader.Varint(long.MaxValue), reader.Bytes()),
        PutTag or ExtendedPutTag or DeleteTag or TransactionTag when ReadOperation(ref reader, tag, 0) is { } operation =>
            new OperationCommand(operation),
        _ => null,
    };

    private static void WriteTag(FieldWriter writer, byte tag)
    {
        writer.RaiseFirstByte(MinFormatOf(tag));
        writer.Byte(tag);
    }

    // Returns the invalid tag 0 if the command's format does not have the tag.
    private static byte ReadTag(ref FieldReader reader)
    {
        byte tag = reader.Byte();
        return MinFormatOf(tag) <= reader.Format ? tag : (byte)0;
    }

    private static void WriteHeader(FieldWriter writer, StoreCommand command, in SessionStamp stamp)
    {
        writer.Byte(MachineFormat.First);
        if (stamp.Session != 0)
        {
            WriteTag(writer, SessionTag);
            writer.Fixed(stamp.Session);
            writer.Varint((stamp.Slot * 2) + (stamp.IsNew ? 1 : 0));
            writer.Varint(stamp.Sequence);
        }
        if (command.Reserve != ReserveUse.None)
        {
            WriteTag(writer, ReserveTag);
            writer.Byte((byte)command.Reserve);
        }
    }

    private static void WriteCommand(FieldWriter writer, StoreCommand command, in SessionStamp stamp)
    {
        WriteHeader(writer, command, stamp);
        switch (command)
        {
            case CompactCommand compact:
                WriteTag(writer, CompactTag);
                writer.Fixed(compact.Revision);
                break;
            case PutCommand put:
                WritePut(writer, put.Operation);
                break;
            case OperationCommand operation:
                WriteOperation(writer, operation.Operation);
                break;
            case GrantLeaseCommand grant:
                WriteTag(writer, GrantLeaseTag);
                writer.Fixed(grant.Lease);
                writer.Varint(grant.TimeToLive);
                break;
            case RevokeLeaseCommand revoke:
                WriteTag(writer, RevokeLeaseTag);
                writer.Fixed(revoke.Lease);
                break;
            case ChangeRecordsCommand change:
                WriteTag(writer, ChangeRecordsTag);
                WriteChanges(writer, change.Changes);
                break;
            case ReadLeasesCommand read:
                WriteTag(writer, read.Clock is null ? ReadLeasesTag : ReadClockTag);
                writer.Varint(read.Term);
                WriteReadings(writer, read.Readings);
                read.Clock?.Write(writer);
                break;
            case ChangeAlarmCommand alarm:
                WriteAlarm(writer, alarm);
                break;
            case EraseCommand erase:
                WriteErasure(writer, erase);
                break;
            case WriteBlobsCommand blobs:
                WriteTag(writer, WriteBlobsTag);
                WriteBlobs(writer, blobs.Blobs);
                break;
            case LoadCommand load:
                WriteTag(writer, LoadTag);
                writer.Bytes(load.Source.Span);
                writer.Varint(load.Offset);
                writer.Bytes(load.Piece.Span);
                break;
            default:
                throw new UnreachableException();
        }
    }

    private static void WriteBlobs(FieldWriter writer, IReadOnlyList<BlobChange> blobs)
    {
        writer.Varint(blobs.Count);
        foreach (BlobChange blob in blobs)
        {
            writer.Bytes(blob.Name.Span);
            writer.Flag(blob.IsDeletion);
            writer.Bytes(blob.Value.Span);
        }
    }

    private static WriteBlobsCommand ReadBlobs(ref FieldReader reader)
    {
        int count = reader.Count(ListMax);
        List<BlobChange> blobs = new(Math.Min(count, InitialCapacityMax));
        for (int i = 0; i < count && !reader.Failed; i++)
        {
            ReadOnlyMemory<byte> name = ReadKey(ref reader);
            if (name.Length > BlobNames.BytesMax)
                reader.Fail();
            bool isDeletion = reader.Flag();
            blobs.Add(new BlobChange(name, reader.Bytes(), isDeletion));
        }
        return new WriteBlobsCommand(blobs);
    }

    private static void WriteErasure(FieldWriter writer, EraseCommand erase)
    {
        WriteTag(writer, EraseTag);
        writer.Byte((byte)erase.Step);
        writer.Varint(erase.Revision);
        writer.Varint(erase.Member);
        writer.Bytes(erase.Text.Span);
    }

    private static EraseCommand ReadErasure(ref FieldReader reader)
    {
        ErasureStep step = (ErasureStep)reader.Byte();
        if (step is < ErasureStep.Request or > ErasureStep.Done)
            reader.Fail();
        return new EraseCommand(step, reader.Varint(long.MaxValue), reader.Varint(long.MaxValue), reader.Bytes());
    }

    private static void WriteAlarm(FieldWriter writer, ChangeAlarmCommand alarm)
    {
        WriteTag(writer, ChangeAlarmTag);
        writer.Byte((byte)alarm.Alarm.Kind);
        writer.Varint(alarm.Alarm.Member.Value);
        writer.Flag(alarm.Alarm.EndsByItself);
        writer.Flag(alarm.Clears);
    }

    private static ChangeAlarmCommand ReadAlarm(ref FieldReader reader)
    {
        AlarmKind kind = (AlarmKind)reader.Byte();
        if (kind is < AlarmKind.NoSpace or > AlarmKind.Corrupt)
            reader.Fail();
        StoreAlarm alarm = new() { Kind = kind, Member = new NodeId(reader.Varint(long.MaxValue)), EndsByItself = reader.Flag() };
        return new ChangeAlarmCommand(alarm, reader.Flag());
    }

    private static void WriteOperation(FieldWriter writer, Operation operation)
    {
        switch (operation)
        {
            case PutOperation put:
                WritePut(writer, put);
                break;
            case DeleteOperation delete:
                WriteTag(writer, DeleteTag);
                writer.Flag(delete.ReturnPrevious);
                WriteRange(writer, delete.Keys);
                break;
            case RangeOperation range:
                WriteRangeOperation(writer, range);
                break;
            case TransactionOperation nested:
                WriteTag(writer, TransactionTag);
                WriteTransaction(writer, nested.Transaction);
                break;
            default:
                throw new UnreachableException();
        }
    }

    private static Operation? ReadOperation(ref FieldReader reader, byte tag, int depth)
    {
        switch (tag)
        {
            case PutTag:
                bool putPrevious = reader.Flag();
                ReadOnlyMemory<byte> key = ReadKey(ref reader);
                ReadOnlyMemory<byte> value = reader.Bytes();
                return new PutOperation(key, value, putPrevious ? new PutOptions { ReturnPrevious = true } : PutOptions.Default);
            case ExtendedPutTag:
                return ReadExtendedPut(ref reader);
            case DeleteTag:
                bool deletePrevious = reader.Flag();
                return new DeleteOperation(ReadRange(ref reader), deletePrevious);
            case RangeTag:
                bool keysOnly = reader.Flag();
                KeyRange range = ReadRange(ref reader);
                int limit = (int)reader.Varint(int.MaxValue);
                return new RangeOperation(range, new RangeOptions { Limit = limit, Revision = reader.Fixed(), KeysOnly = keysOnly });
            case ExtendedRangeTag:
                return ReadExtendedRange(ref reader);
            case TransactionTag when depth < DepthMax:
                return new TransactionOperation(ReadTransaction(ref reader, depth + 1));
            default:
                reader.Fail();
                return null;
        }
    }

    private static SessionStamp ReadStamp(ref FieldReader reader)
    {
        long session = reader.Fixed();
        int slotAndFlag = (int)reader.Varint((2 * SessionStamp.SlotsMax) - 1);
        long sequence = reader.Varint(long.MaxValue);
        if (session == 0 || sequence == 0)
            reader.Fail();
        return new SessionStamp(session, slotAndFlag / 2, sequence, slotAndFlag % 2 == 1);
    }

    private static void WritePut(FieldWriter writer, PutOperation put)
    {
        WriteTag(writer, put.IsPlain ? PutTag : ExtendedPutTag);
        if (put.IsPlain)
        {
            writer.Flag(put.ReturnPrevious);
        }
        else
        {
            int flags = (put.ReturnPrevious ? 1 : 0) | (put.KeepsValue ? KeepsValueFlag : 0) | (put.KeepsLease ? KeepsLeaseFlag : 0);
            writer.Byte((byte)flags);
            writer.Lease(put.Lease);
        }
        writer.Bytes(put.Key.Span);
        writer.Bytes(put.Value.Span);
    }

    private static PutOperation ReadExtendedPut(ref FieldReader reader)
    {
        byte flags = reader.Byte();
        if (flags > (1 | KeepsValueFlag | KeepsLeaseFlag))
            reader.Fail();
        PutOptions options = new()
        {
            ReturnPrevious = (flags & 1) != 0,
            KeepsValue = (flags & KeepsValueFlag) != 0,
            KeepsLease = (flags & KeepsLeaseFlag) != 0,
            Lease = reader.Lease(),
        };
        return new PutOperation(ReadKey(ref reader), reader.Bytes(), options);
    }

    private static void WriteRangeOperation(FieldWriter writer, RangeOperation range)
    {
        RangeOptions options = range.Options;
        WriteTag(writer, options.IsPlain ? RangeTag : ExtendedRangeTag);
        int flags = (options.KeysOnly ? 1 : 0) | (options.CountOnly ? CountOnlyFlag : 0) | (options.Descending ? DescendingFlag : 0);
        writer.Byte((byte)flags);
        WriteRange(writer, range.Keys);
        writer.Varint(options.Limit);
        writer.Fixed(options.Revision);
        if (options.IsPlain)
            return;
        writer.Byte((byte)options.SortBy);
        writer.Varint(options.ModRevisionMin);
        writer.Varint(options.ModRevisionMax);
        writer.Varint(options.CreateRevisionMin);
        writer.Varint(options.CreateRevisionMax);
    }

    private static RangeOperation ReadExtendedRange(ref FieldReader reader)
    {
        byte flags = reader.Byte();
        KeyRange range = ReadRange(ref reader);
        RangeOptions options = new()
        {
            KeysOnly = (flags & 1) != 0,
            CountOnly = (flags & CountOnlyFlag) != 0,
            Descending = (flags & DescendingFlag) != 0,
            Limit = (int)reader.Varint(int.MaxValue),
            Revision = reader.Fixed(),
            SortBy = (SortBy)reader.Byte(),
            ModRevisionMin = reader.Varint(long.MaxValue),
            ModRevisionMax = reader.Varint(long.MaxValue),
            CreateRevisionMin = reader.Varint(long.MaxValue),
            CreateRevisionMax = reader.Varint(long.MaxValue),
        };
        if (flags > (1 | CountOnlyFlag | DescendingFlag) || options.SortBy > SortBy.Value)
            reader.Fail();
        return new RangeOperation(range, options);
    }

    // The expected version is encoded plus one, so that 0 can mean any version.
    private static void WriteChanges(FieldWriter writer, IReadOnlyList<RecordChange> changes)
    {
        writer.Varint(changes.Count);
        foreach (RecordChange change in changes)
        {
            writer.Bytes(KeyRange.Bytes(change.Name));
            writer.Varint(change.Version + 1 ?? 0);
            writer.Flag(change.IsDeletion);
            writer.Bytes(change.Value.Span);
        }
    }

    private static List<RecordChange> ReadChanges(ref FieldReader reader)
    {
        int count = reader.Count(ListMax);
        List<RecordChange> changes = new(Math.Min(count, InitialCapacityMax));
        for (int i = 0; i < count && !reader.Failed; i++)
        {
            ReadOnlyMemory<byte> name = ReadKey(ref reader);
            if (name.Length > StoreRecords.NameBytesMax || !Utf8.IsValid(name.Span))
                reader.Fail();
            long version = reader.Varint(long.MaxValue);
            changes.Add(new RecordChange
            {
                Name = Encoding.UTF8.GetString(name.Span),
                Version = version == 0 ? null : version - 1,
                IsDeletion = reader.Flag(),
                Value = reader.Bytes(),
            });
        }
        return changes;
    }

    public static void WriteReadings(FieldWriter writer, IReadOnlyList<LeaseReading> readings)
    {
        writer.Varint(readings.Count);
        foreach (LeaseReading reading in readings)
        {
            writer.Fixed(reading.Id);
            writer.Varint(reading.GrantIndex);
            writer.Varint(reading.Remaining);
        }
    }

    public static List<LeaseReading> ReadReadings(ref FieldReader reader, long remainingMax = long.MaxValue)
    {
        int count = reader.Count(ListMax);
        List<LeaseReading> readings = new(Math.Min(count, InitialCapacityMax));
        for (int i = 0; i < count && !reader.Failed; i++)
            readings.Add(new LeaseReading(reader.Fixed(), reader.Varint(long.MaxValue), reader.Varint(remainingMax)));
        return readings;
    }

    private static void WriteTransaction(FieldWriter writer, Transaction transaction)
    {
        writer.Varint(transaction.Compares.Count);
        foreach (Compare compare in transaction.Compares)
            WriteCompare(writer, compare);
        WriteBranch(writer, transaction.Success);
        WriteBranch(writer, transaction.Failure);
    }

    private static void WriteBranch(FieldWriter writer, IReadOnlyList<Operation> operations)
    {
        writer.Varint(operations.Count);
        foreach (Operation operation in operations)
            WriteOperation(writer, operation);
    }

    private static Transaction ReadTransaction(ref FieldReader reader, int depth)
    {
        int count = reader.Count(ListMax);
        List<Compare> compares = new(Math.Min(count, InitialCapacityMax));
        for (int i = 0; i < count && !reader.Failed; i++)
            compares.Add(ReadCompare(ref reader));
        IReadOnlyList<Operation> success = ReadBranch(ref reader, depth);
        IReadOnlyList<Operation> failure = ReadBranch(ref reader, depth);
        return reader.Failed ? Transaction.When() : new Transaction(compares, success, failure);
    }

    private static IReadOnlyList<Operation> ReadBranch(ref FieldReader reader, int depth)
    {
        int count = reader.Count(ListMax);
        if (count == 0)
            return Array.Empty<Operation>();
        List<Operation> operations = new(Math.Min(count, InitialCapacityMax));
        for (int i = 0; i < count && !reader.Failed; i++)
        {
            if (ReadOperation(ref reader, ReadTag(ref reader), depth) is { } operation)
                operations.Add(operation);
        }
        return operations;
    }

    private static void WriteCompare(FieldWriter writer, Compare compare)
    {
        if (compare.Target == CompareTarget.Lease)
            writer.RaiseFirstByte(MachineFormat.Second);
        writer.Byte((byte)compare.Target);
        writer.Byte((byte)compare.Relation);
        WriteRange(writer, compare.Keys);
        if (compare.Target == CompareTarget.Value)
            writer.Bytes(compare.Bytes.Span);
        else
            writer.Fixed(compare.Number);
    }

    private static Compare ReadCompare(ref FieldReader reader)
    {
        CompareTarget target = (CompareTarget)reader.Byte();
        CompareRelation relation = (CompareRelation)reader.Byte();
        CompareTarget last = reader.Format < MachineFormat.Second ? CompareTarget.Value : CompareTarget.Lease;
        if (target < CompareTarget.Version || target > last || relation is < CompareRelation.Equal or > CompareRelation.Less)
            reader.Fail();
        KeyRange range = ReadRange(ref reader);
        return target == CompareTarget.Value
            ? new Compare(range, target, relation, 0, reader.Bytes())
            : new Compare(range, target, relation, reader.Fixed(), default);
    }

    private static void WriteRange(FieldWriter writer, KeyRange range)
    {
        writer.Byte(range.IsSingle ? (byte)0 : range.End is null ? (byte)1 : (byte)2);
        writer.Bytes(range.Start.Span);
        if (!range.IsSingle && range.End is { } end)
            writer.Bytes(end.Span);
    }

    private static KeyRange ReadRange(ref FieldReader reader)
    {
        byte shape = reader.Byte();
        ReadOnlyMemory<byte> start = ReadKey(ref reader);
        switch (shape)
        {
            case 0:
                return KeyRange.Borrow(start);
            case 1:
                return KeyRange.From(start);
            case 2:
                return KeyRange.Between(start, reader.Bytes());
            default:
                reader.Fail();
                return KeyRange.All;
        }
    }

    private static ReadOnlyMemory<byte> ReadKey(ref FieldReader reader)
    {
        ReadOnlyMemory<byte> key = reader.Bytes();
        if (key.IsEmpty)
            reader.Fail();
        return key;
    }
}
