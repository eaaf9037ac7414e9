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
    public const int TransactionDepthMax = 256;

    /// <summary>The maximum number of comparisons or operations in one list. It is far above every configurable limit.</summary>
    public const int ListLengthMax = 1 << 16;

    /// <summary>The maximum initial capacity of a decoded list, so that a forged count cannot cause a large allocation.</summary>
    public const int ListInitialCapacityMax = 16;

    private const byte PutTag = 1;
    private const byte DeleteTag = 2;
    private const byte RangeTag = 3;
    private const byte TransactionTag = 4;
    private const byte CompactTag = 5;
    private const byte ExtendedPutTag = 6;
    private const byte GrantLeaseTag = 7;
    private const byte RevokeLeaseTag = 8;
    private const byte LeaseTimesTag = 9;
    private const byte ExtendedRangeTag = 10;
    private const byte UpdateRecordsTag = 11;
    private const byte SessionTag = 12;
    private const byte ChangeAlarmTag = 13;
    private const byte WriteBlobsTag = 14;
    private const byte LoadBackupTag = 15;
    private const byte LeaseTimesWithClockTag = 16;
    private const byte EraseTag = 17;
    private const byte SpaceReserveTag = 18;

    private const byte KeepsValueFlag = 2;
    private const byte KeepsLeaseFlag = 4;

    private const byte CountOnlyFlag = 2;
    private const byte DescendingFlag = 4;

    /// <summary>The format that introduced a tag.</summary>
    private static byte MinFormatOf(byte tag) => tag switch
    {
        <= CompactTag => MachineFormat.First,
        <= WriteBlobsTag => MachineFormat.Second,
        LoadBackupTag => MachineFormat.Fourth,
        LeaseTimesWithClockTag => MachineFormat.Sixth,
        EraseTag => MachineFormat.Seventh,
        _ => MachineFormat.Eighth,
    };

    /// <summary>Measures a command before it is written with <see cref="Encode(StoreCommand, FieldWriter, in WriteDeduplicationStamp)"/>.</summary>
    public static void MeasureEncodedSize(StoreCommand command, FieldWriter writer, in WriteDeduplicationStamp stamp = default) =>
        WriteCommand(writer, command, stamp);

    /// <summary>Writes a command.</summary>
    /// <param name="command">The command.</param>
    /// <param name="measuredWriter">The writer that was passed to <see cref="MeasureEncodedSize"/>.</param>
    /// <param name="stamp">The session stamp that was passed to <see cref="MeasureEncodedSize"/>.</param>
    public static ReadOnlyMemory<byte> Encode(StoreCommand command, FieldWriter measuredWriter, in WriteDeduplicationStamp stamp = default)
    {
        measuredWriter.BeginWritePass();
        WriteCommand(measuredWriter, command, stamp);
        return measuredWriter.GetWrittenBytes();
    }

    public static ReadOnlyMemory<byte> Encode(StoreCommand command, in WriteDeduplicationStamp stamp = default)
    {
        FieldWriter writer = new();
        MeasureEncodedSize(command, writer, stamp);
        return Encode(command, writer, stamp);
    }

    /// <summary>Reads a command and ignores its session stamp.</summary>
    /// <inheritdoc cref="TryDecode(ReadOnlyMemory{byte}, int, out StoreCommand?, out WriteDeduplicationStamp)"/>
    public static OperationStatus TryDecode(ReadOnlyMemory<byte> source, int activeFormat, out StoreCommand? command) =>
        TryDecode(source, activeFormat, out command, out _);

    /// <summary>Reads a command.</summary>
    /// <param name="source">The encoded command. The decoded command refers to this memory.</param>
    /// <param name="activeFormat">The machine format that is active at the command's log entry.</param>
    /// <param name="command">The command, or null if any part of it is invalid in that format.</param>
    /// <param name="stamp">The session stamp. Its session is 0 if the command has none.</param>
    public static OperationStatus TryDecode(
        ReadOnlyMemory<byte> source, int activeFormat, out StoreCommand? command, out WriteDeduplicationStamp stamp)
    {
        FieldReader reader = new(source);
        command = null;
        byte tag = ReadHeader(ref reader, activeFormat, out stamp);
        StoreCommand? decodedCommand = tag == SpaceReserveTag ? ReadSpaceReserveCommand(ref reader) : ReadCommand(ref reader, tag);
        if (decodedCommand is null || !reader.IsFullyRead)
            return OperationStatus.InvalidData;
        command = decodedCommand;
        return OperationStatus.Done;
    }

    /// <summary>
    /// Reads a plain put, the most common command, without allocating. A plain put has no lease, keeps nothing of the old pair and returns only its
    /// revision. Returns false for other commands, which need
    /// <see cref="TryDecode(ReadOnlyMemory{byte}, int, out StoreCommand?, out WriteDeduplicationStamp)"/>.
    /// </summary>
    public static bool TryDecodePlainPut(
        ReadOnlyMemory<byte> source, int activeFormat, out WriteDeduplicationStamp stamp, out ReadOnlyMemory<byte> key,
        out ReadOnlyMemory<byte> value)
    {
        FieldReader reader = new(source);
        (key, value) = (default, default);
        if (ReadHeader(ref reader, activeFormat, out stamp) != PutTag || reader.ReadFlag())
            return false;
        (key, value) = (ReadKey(ref reader), reader.ReadBytes());
        return reader.IsFullyRead;
    }

    /// <summary>Whether the bytes begin with the tag of a command that may compact the history.</summary>
    public static bool MayCompactHistory(ReadOnlyMemory<byte> source, int activeFormat)
    {
        FieldReader reader = new(source);
        return ReadHeader(ref reader, activeFormat, out _) is CompactTag or EraseTag;
    }

    /// <summary>Whether a command is a <see cref="LoadBackupCommand"/>.</summary>
    public static bool IsRestorePiece(ReadOnlyMemory<byte> source)
    {
        FieldReader reader = new(source);
        return ReadHeader(ref reader, MachineFormat.Newest, out _) == LoadBackupTag;
    }

    // Returns the command's tag, or the invalid tag 0 if the command's format is not active.
    private static byte ReadHeader(ref FieldReader reader, int activeFormat, out WriteDeduplicationStamp stamp)
    {
        stamp = default;
        reader.FormatVersion = reader.ReadByte();
        if (reader.FormatVersion < MachineFormat.First || reader.FormatVersion > Math.Min(activeFormat, MachineFormat.Newest))
            return 0;
        byte tag = ReadTag(ref reader);
        if (tag != SessionTag)
            return tag;
        stamp = ReadStamp(ref reader);
        return ReadTag(ref reader);
    }

    private static StoreCommand? ReadSpaceReserveCommand(ref FieldReader reader)
    {
        ReservedSpaceAccessReason reservedSpaceReason = (ReservedSpaceAccessReason)reader.ReadByte();
        StoreCommand? command = ReadCommand(ref reader, ReadTag(ref reader));
        if (reservedSpaceReason is not (ReservedSpaceAccessReason.CleanupStep or ReservedSpaceAccessReason.FreesSpace)
            || command is not (OperationCommand or GrantLeaseCommand))
            return null;
        command.ReservedSpaceReason = reservedSpaceReason;
        return command;
    }

    private static StoreCommand? ReadCommand(ref FieldReader reader, byte tag) => tag switch
    {
        CompactTag => new CompactCommand(reader.ReadInt64()),
        GrantLeaseTag => new GrantLeaseCommand(reader.ReadInt64(), reader.ReadVarint(long.MaxValue)),
        RevokeLeaseTag => new RevokeLeaseCommand(reader.ReadInt64()),
        UpdateRecordsTag => new UpdateRecordsCommand(ReadRecordChanges(ref reader)),
        LeaseTimesTag => new RecordLeaseTimesCommand(reader.ReadVarint(long.MaxValue), ReadLeaseTimes(ref reader)),
        LeaseTimesWithClockTag => new RecordLeaseTimesCommand(
            reader.ReadVarint(long.MaxValue), ReadLeaseTimes(ref reader), ClusterClockReading.Read(ref reader)),
        ChangeAlarmTag => ReadAlarm(ref reader),
        EraseTag => ReadErasure(ref reader),
        WriteBlobsTag => ReadBlobs(ref reader),
        LoadBackupTag => new LoadBackupCommand(reader.ReadBytes(), reader.ReadVarint(long.MaxValue), reader.ReadBytes()),
        PutTag or ExtendedPutTag or DeleteTag or TransactionTag when ReadOperation(ref reader, tag, 0) is { } operation =>
            new OperationCommand(operation),
        _ => null,
    };

    private static void WriteTag(FieldWriter writer, byte tag)
    {
        writer.EnsureFirstByteAtLeast(MinFormatOf(tag));
        writer.WriteByte(tag);
    }

    // Returns the invalid tag 0 if the command's format does not have the tag.
    private static byte ReadTag(ref FieldReader reader)
    {
        byte tag = reader.ReadByte();
        return MinFormatOf(tag) <= reader.FormatVersion ? tag : (byte)0;
    }

    private static void WriteHeader(FieldWriter writer, StoreCommand command, in WriteDeduplicationStamp stamp)
    {
        writer.WriteByte(MachineFormat.First);
        if (stamp.SessionId != 0)
        {
            WriteTag(writer, SessionTag);
            writer.WriteInt64(stamp.SessionId);
            writer.WriteVarint((stamp.Slot * 2) + (stamp.CreatesSession ? 1 : 0));
            writer.WriteVarint(stamp.Sequence);
        }
        if (command.ReservedSpaceReason != ReservedSpaceAccessReason.None)
        {
            WriteTag(writer, SpaceReserveTag);
            writer.WriteByte((byte)command.ReservedSpaceReason);
        }
    }

    private static void WriteCommand(FieldWriter writer, StoreCommand command, in WriteDeduplicationStamp stamp)
    {
        WriteHeader(writer, command, stamp);
        switch (command)
        {
            case CompactCommand compact:
                WriteTag(writer, CompactTag);
                writer.WriteInt64(compact.Revision);
                break;
            case PutCommand put:
                WritePut(writer, put.Operation);
                break;
            case OperationCommand operation:
                WriteOperation(writer, operation.Operation);
                break;
            case GrantLeaseCommand grant:
                WriteTag(writer, GrantLeaseTag);
                writer.WriteInt64(grant.LeaseId);
                writer.WriteVarint(grant.TimeToLiveMillis);
                break;
            case RevokeLeaseCommand revoke:
                WriteTag(writer, RevokeLeaseTag);
                writer.WriteInt64(revoke.LeaseId);
                break;
            case UpdateRecordsCommand updateRecords:
                WriteTag(writer, UpdateRecordsTag);
                WriteRecordChanges(writer, updateRecords.Changes);
                break;
            case RecordLeaseTimesCommand leaseTimes:
                WriteTag(writer, leaseTimes.ClockReading is null ? LeaseTimesTag : LeaseTimesWithClockTag);
                writer.WriteVarint(leaseTimes.Term);
                WriteLeaseTimes(writer, leaseTimes.LeaseTimes);
                leaseTimes.ClockReading?.Write(writer);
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
            case LoadBackupCommand load:
                WriteTag(writer, LoadBackupTag);
                writer.WriteBytes(load.StreamId.Span);
                writer.WriteVarint(load.Offset);
                writer.WriteBytes(load.Piece.Span);
                break;
            default:
                throw new UnreachableException();
        }
    }

    private static void WriteBlobs(FieldWriter writer, IReadOnlyList<BlobChange> blobs)
    {
        writer.WriteVarint(blobs.Count);
        foreach (BlobChange blob in blobs)
        {
            writer.WriteBytes(blob.Name.Span);
            writer.WriteFlag(blob.IsDeletion);
            writer.WriteBytes(blob.Value.Span);
        }
    }

    private static WriteBlobsCommand ReadBlobs(ref FieldReader reader)
    {
        int count = reader.ReadCount(ListLengthMax);
        List<BlobChange> blobs = new(Math.Min(count, ListInitialCapacityMax));
        for (int i = 0; i < count && !reader.HasFailed; i++)
        {
            ReadOnlyMemory<byte> name = ReadKey(ref reader);
            if (name.Length > BlobNames.NameBytesMax)
                reader.MarkFailed();
            bool isDeletion = reader.ReadFlag();
            blobs.Add(new BlobChange(name, reader.ReadBytes(), isDeletion));
        }
        return new WriteBlobsCommand(blobs);
    }

    private static void WriteErasure(FieldWriter writer, EraseCommand erase)
    {
        WriteTag(writer, EraseTag);
        writer.WriteByte((byte)erase.Step);
        writer.WriteVarint(erase.Revision);
        writer.WriteVarint(erase.MemberId);
        writer.WriteBytes(erase.DetailText.Span);
    }

    private static EraseCommand ReadErasure(ref FieldReader reader)
    {
        ErasureStep step = (ErasureStep)reader.ReadByte();
        if (step is < ErasureStep.Request or > ErasureStep.Done)
            reader.MarkFailed();
        return new EraseCommand(step, reader.ReadVarint(long.MaxValue), reader.ReadVarint(long.MaxValue), reader.ReadBytes());
    }

    private static void WriteAlarm(FieldWriter writer, ChangeAlarmCommand command)
    {
        WriteTag(writer, ChangeAlarmTag);
        writer.WriteByte((byte)command.Alarm.Kind);
        writer.WriteVarint(command.Alarm.Member.Value);
        writer.WriteFlag(command.Alarm.EndsByItself);
        writer.WriteFlag(command.ClearsAlarm);
    }

    private static ChangeAlarmCommand ReadAlarm(ref FieldReader reader)
    {
        AlarmKind kind = (AlarmKind)reader.ReadByte();
        if (kind is < AlarmKind.NoSpace or > AlarmKind.Corrupt)
            reader.MarkFailed();
        StoreAlarm alarm = new() { Kind = kind, Member = new NodeId(reader.ReadVarint(long.MaxValue)), EndsByItself = reader.ReadFlag() };
        return new ChangeAlarmCommand(alarm, reader.ReadFlag());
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
                writer.WriteFlag(delete.ReturnPrevious);
                WriteKeyRange(writer, delete.Keys);
                break;
            case RangeOperation range:
                WriteRangeOperation(writer, range);
                break;
            case TransactionOperation nestedTransaction:
                WriteTag(writer, TransactionTag);
                WriteTransaction(writer, nestedTransaction.Transaction);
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
                bool putReturnsPrevious = reader.ReadFlag();
                ReadOnlyMemory<byte> key = ReadKey(ref reader);
                ReadOnlyMemory<byte> value = reader.ReadBytes();
                return new PutOperation(key, value, PutOptions.Default) { ReturnPrevious = putReturnsPrevious };
            case ExtendedPutTag:
                return ReadExtendedPut(ref reader);
            case DeleteTag:
                bool deleteReturnsPrevious = reader.ReadFlag();
                return new DeleteOperation(ReadKeyRange(ref reader), deleteReturnsPrevious);
            case RangeTag:
                bool keysOnly = reader.ReadFlag();
                KeyRange range = ReadKeyRange(ref reader);
                int limit = (int)reader.ReadVarint(int.MaxValue);
                return new RangeOperation(range, new RangeOptions { Limit = limit, Revision = reader.ReadInt64(), KeysOnly = keysOnly });
            case ExtendedRangeTag:
                return ReadExtendedRange(ref reader);
            case TransactionTag when depth < TransactionDepthMax:
                return new TransactionOperation(ReadTransaction(ref reader, depth + 1));
            default:
                reader.MarkFailed();
                return null;
        }
    }

    private static WriteDeduplicationStamp ReadStamp(ref FieldReader reader)
    {
        long sessionId = reader.ReadInt64();
        int slotAndFlag = (int)reader.ReadVarint((2 * WriteDeduplicationStamp.InFlightWritesMax) - 1);
        long sequence = reader.ReadVarint(long.MaxValue);
        if (sessionId == 0 || sequence == 0)
            reader.MarkFailed();
        return new WriteDeduplicationStamp(sessionId, slotAndFlag / 2, sequence, slotAndFlag % 2 == 1);
    }

    private static void WritePut(FieldWriter writer, PutOperation put)
    {
        WriteTag(writer, put.HasNoLeaseOrKeepOptions ? PutTag : ExtendedPutTag);
        if (put.HasNoLeaseOrKeepOptions)
        {
            writer.WriteFlag(put.ReturnPrevious);
        }
        else
        {
            int flags = (put.ReturnPrevious ? 1 : 0) | (put.KeepsValue ? KeepsValueFlag : 0) | (put.KeepsLease ? KeepsLeaseFlag : 0);
            writer.WriteByte((byte)flags);
            writer.WriteLeaseId(put.Lease);
        }
        writer.WriteBytes(put.Key.Span);
        writer.WriteBytes(put.Value.Span);
    }

    private static PutOperation ReadExtendedPut(ref FieldReader reader)
    {
        byte flags = reader.ReadByte();
        if (flags > (1 | KeepsValueFlag | KeepsLeaseFlag))
            reader.MarkFailed();
        long leaseId = reader.ReadLeaseId();
        return new PutOperation(ReadKey(ref reader), reader.ReadBytes(), PutOptions.Default)
        {
            ReturnPrevious = (flags & 1) != 0,
            KeepsValue = (flags & KeepsValueFlag) != 0,
            KeepsLease = (flags & KeepsLeaseFlag) != 0,
            Lease = leaseId,
        };
    }

    private static void WriteRangeOperation(FieldWriter writer, RangeOperation range)
    {
        RangeOptions options = range.Options;
        WriteTag(writer, options.FitsFirstMachineFormat ? RangeTag : ExtendedRangeTag);
        int flags = (options.KeysOnly ? 1 : 0) | (options.CountOnly ? CountOnlyFlag : 0) | (options.Descending ? DescendingFlag : 0);
        writer.WriteByte((byte)flags);
        WriteKeyRange(writer, range.Keys);
        writer.WriteVarint(options.Limit);
        writer.WriteInt64(options.Revision);
        if (options.FitsFirstMachineFormat)
            return;
        writer.WriteByte((byte)options.SortBy);
        writer.WriteVarint(options.ModRevisionMin);
        writer.WriteVarint(options.ModRevisionMax);
        writer.WriteVarint(options.CreateRevisionMin);
        writer.WriteVarint(options.CreateRevisionMax);
    }

    private static RangeOperation ReadExtendedRange(ref FieldReader reader)
    {
        byte flags = reader.ReadByte();
        KeyRange range = ReadKeyRange(ref reader);
        RangeOptions options = new()
        {
            KeysOnly = (flags & 1) != 0,
            CountOnly = (flags & CountOnlyFlag) != 0,
            Descending = (flags & DescendingFlag) != 0,
            Limit = (int)reader.ReadVarint(int.MaxValue),
            Revision = reader.ReadInt64(),
            SortBy = (SortBy)reader.ReadByte(),
            ModRevisionMin = reader.ReadVarint(long.MaxValue),
            ModRevisionMax = reader.ReadVarint(long.MaxValue),
            CreateRevisionMin = reader.ReadVarint(long.MaxValue),
            CreateRevisionMax = reader.ReadVarint(long.MaxValue),
        };
        if (flags > (1 | CountOnlyFlag | DescendingFlag) || options.SortBy > SortBy.Value)
            reader.MarkFailed();
        return new RangeOperation(range, options);
    }

    // The expected version is encoded plus one, so that 0 can mean any version.
    private static void WriteRecordChanges(FieldWriter writer, IReadOnlyList<RecordChange> changes)
    {
        writer.WriteVarint(changes.Count);
        foreach (RecordChange change in changes)
        {
            writer.WriteBytes(KeyRange.ToUtf8(change.Name));
            writer.WriteVarint(change.Version + 1 ?? 0);
            writer.WriteFlag(change.IsDeletion);
            writer.WriteBytes(change.Value.Span);
        }
    }

    private static List<RecordChange> ReadRecordChanges(ref FieldReader reader)
    {
        int count = reader.ReadCount(ListLengthMax);
        List<RecordChange> changes = new(Math.Min(count, ListInitialCapacityMax));
        for (int i = 0; i < count && !reader.HasFailed; i++)
        {
            ReadOnlyMemory<byte> name = ReadKey(ref reader);
            if (name.Length > StoreRecords.NameBytesMax || !Utf8.IsValid(name.Span))
                reader.MarkFailed();
            long versionPlusOne = reader.ReadVarint(long.MaxValue);
            changes.Add(new RecordChange
            {
                Name = Encoding.UTF8.GetString(name.Span),
                Version = versionPlusOne == 0 ? null : versionPlusOne - 1,
                IsDeletion = reader.ReadFlag(),
                Value = reader.ReadBytes(),
            });
        }
        return changes;
    }

    public static void WriteLeaseTimes(FieldWriter writer, IReadOnlyList<LeaseRemainingTime> leaseTimes)
    {
        writer.WriteVarint(leaseTimes.Count);
        foreach (LeaseRemainingTime leaseTime in leaseTimes)
        {
            writer.WriteInt64(leaseTime.LeaseId);
            writer.WriteVarint(leaseTime.GrantIndex);
            writer.WriteVarint(leaseTime.RemainingMillis);
        }
    }

    public static List<LeaseRemainingTime> ReadLeaseTimes(ref FieldReader reader, long remainingMillisMax = long.MaxValue)
    {
        int count = reader.ReadCount(ListLengthMax);
        List<LeaseRemainingTime> leaseTimes = new(Math.Min(count, ListInitialCapacityMax));
        for (int i = 0; i < count && !reader.HasFailed; i++)
            leaseTimes.Add(new LeaseRemainingTime(reader.ReadInt64(), reader.ReadVarint(long.MaxValue), reader.ReadVarint(remainingMillisMax)));
        return leaseTimes;
    }

    private static void WriteTransaction(FieldWriter writer, Transaction transaction)
    {
        writer.WriteVarint(transaction.CompareSpan.Length);
        foreach (Compare compare in transaction.CompareSpan)
            WriteCompare(writer, compare);
        WriteBranch(writer, transaction.SuccessSpan);
        WriteBranch(writer, transaction.FailureSpan);
    }

    private static void WriteBranch(FieldWriter writer, ReadOnlySpan<Operation> operations)
    {
        writer.WriteVarint(operations.Length);
        foreach (Operation operation in operations)
            WriteOperation(writer, operation);
    }

    private static Transaction ReadTransaction(ref FieldReader reader, int depth) => new(
        reader.ReadArray<Compare>(ListLengthMax, depth, static (ref reader, _) => ReadCompare(ref reader)),
        ReadBranch(ref reader, depth),
        ReadBranch(ref reader, depth));

    private static Operation[] ReadBranch(ref FieldReader reader, int depth) => reader.ReadArray<Operation>(
        ListLengthMax, depth, static (ref reader, depth) => ReadOperation(ref reader, ReadTag(ref reader), depth));

    private static void WriteCompare(FieldWriter writer, Compare compare)
    {
        if (compare.Target == CompareTarget.Lease)
            writer.EnsureFirstByteAtLeast(MachineFormat.FirstWithLeases);
        writer.WriteByte((byte)compare.Target);
        writer.WriteByte((byte)compare.Relation);
        WriteKeyRange(writer, compare.Keys);
        if (compare.Target == CompareTarget.Value)
            writer.WriteBytes(compare.Bytes.Span);
        else
            writer.WriteInt64(compare.Number);
    }

    private static Compare ReadCompare(ref FieldReader reader)
    {
        CompareTarget target = (CompareTarget)reader.ReadByte();
        CompareRelation relation = (CompareRelation)reader.ReadByte();
        CompareTarget targetMax = MachineFormat.HasLeases(reader.FormatVersion) ? CompareTarget.Lease : CompareTarget.Value;
        if (target < CompareTarget.Version || target > targetMax || relation is < CompareRelation.Equal or > CompareRelation.Less)
            reader.MarkFailed();
        KeyRange range = ReadKeyRange(ref reader);
        return target == CompareTarget.Value
            ? new Compare(range, target, relation, 0, reader.ReadBytes())
            : new Compare(range, target, relation, reader.ReadInt64(), default);
    }

    private static void WriteKeyRange(FieldWriter writer, KeyRange range)
    {
        writer.WriteByte(range.IsSingle ? (byte)0 : range.End is null ? (byte)1 : (byte)2);
        writer.WriteBytes(range.Start.Span);
        if (!range.IsSingle && range.End is { } end)
            writer.WriteBytes(end.Span);
    }

    private static KeyRange ReadKeyRange(ref FieldReader reader)
    {
        byte rangeKind = reader.ReadByte();
        ReadOnlyMemory<byte> start = ReadKey(ref reader);
        switch (rangeKind)
        {
            case 0:
                return KeyRange.SingleWithoutCopy(start);
            case 1:
                return KeyRange.From(start);
            case 2:
                return KeyRange.Between(start, reader.ReadBytes());
            default:
                reader.MarkFailed();
                return KeyRange.All;
        }
    }

    private static ReadOnlyMemory<byte> ReadKey(ref FieldReader reader)
    {
        ReadOnlyMemory<byte> key = reader.ReadBytes();
        if (key.IsEmpty)
            reader.MarkFailed();
        return key;
    }
}
