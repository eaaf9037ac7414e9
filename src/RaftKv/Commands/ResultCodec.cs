using System.Buffers;
using System.Diagnostics;
using RaftKv.Transactions;

namespace RaftKv.Commands;

/// <summary>Encodes the result of a command, for its way from the state machine back to the proposer.</summary>
/// <remarks>Results are versioned and validated like commands (<see cref="CommandCodec"/>).</remarks>
internal static class ResultCodec
{
    public const byte Version = 1;

    private const byte NoOperationTag = 0;
    private const byte PutTag = 1;
    private const byte DeleteTag = 2;
    private const byte RangeTag = 3;
    private const byte TransactionTag = 4;

    public static ReadOnlyMemory<byte> Encode(in StoreResult result)
    {
        FieldWriter writer = new();
        WriteResult(writer, result);
        writer.BeginWritePass();
        WriteResult(writer, result);
        return writer.GetWrittenBytes();
    }

    /// <summary>Like <see cref="Encode(in StoreResult)"/>, but small results share an array.</summary>
    public static ReadOnlyMemory<byte> Encode(in StoreResult result, SmallResponseBufferAllocator allocator)
    {
        FieldWriter writer = allocator.Writer;
        writer.Reset();
        WriteResult(writer, result);
        if (writer.Length > SmallResponseBufferAllocator.SmallResponseBytesMax)
            return Encode(result);
        allocator.BeginResponse(writer);
        WriteResult(writer, result);
        return allocator.EndResponse(writer);
    }

    private static void WriteResult(FieldWriter writer, in StoreResult result)
    {
        writer.WriteByte(Version);
        writer.WriteByte((byte)result.Status);
        writer.WriteVarint(result.Revision);
        writer.WriteVarint(result.CompactedRevision);
        writer.WriteInt64(result.RejectionDetail);
        writer.WriteVarint(result.NumericResult);
        if (result.IsPlainPut)
            WritePutResult(writer, result.Revision, null);
        else if (result.Operation is null)
            writer.WriteByte(NoOperationTag);
        else
            WriteOperationResult(writer, result.Operation);
    }

    public static OperationStatus TryDecode(ReadOnlyMemory<byte> source, out StoreResult result)
    {
        FieldReader reader = new(source);
        result = default;
        if (reader.ReadByte() != Version)
            return OperationStatus.InvalidData;
        StoreCommandStatus status = (StoreCommandStatus)reader.ReadByte();
        if (status is < StoreCommandStatus.Applied or > StoreCommandStatus.RejectedByAlarm)
            return OperationStatus.InvalidData;
        StoreResult decodedResult = new()
        {
            Status = status,
            Revision = reader.ReadVarint(long.MaxValue),
            CompactedRevision = reader.ReadVarint(long.MaxValue),
            RejectionDetail = reader.ReadInt64(),
            NumericResult = reader.ReadVarint(long.MaxValue),
            Operation = ReadOptionalResult(ref reader),
        };
        if (!reader.IsFullyRead)
            return OperationStatus.InvalidData;
        result = decodedResult;
        return OperationStatus.Done;
    }

    private static OperationResult? ReadOptionalResult(ref FieldReader reader)
    {
        byte tag = reader.ReadByte();
        return tag == NoOperationTag ? null : ReadOperationResult(ref reader, tag, 0);
    }

    private static void WriteOperationResult(FieldWriter writer, OperationResult result)
    {
        switch (result)
        {
            case PutResult put:
                WritePutResult(writer, put.Revision, put.Previous);
                break;
            case DeleteResult delete:
                writer.WriteByte(DeleteTag);
                writer.WriteVarint(delete.Revision);
                writer.WriteVarint(delete.Deleted);
                WritePairs(writer, delete.Previous);
                break;
            case RangeResult range:
                writer.WriteByte(RangeTag);
                writer.WriteVarint(range.Revision);
                writer.WriteVarint(range.Count);
                writer.WriteFlag(range.More);
                WritePairs(writer, range.Items);
                break;
            case TransactionResult transaction:
                writer.WriteByte(TransactionTag);
                writer.WriteVarint(transaction.Revision);
                writer.WriteFlag(transaction.Succeeded);
                writer.WriteVarint(transaction.Results.Count);
                for (int i = 0; i < transaction.Results.Count; i++)
                    WriteOperationResult(writer, transaction.Results[i]);
                break;
            default:
                throw new UnreachableException();
        }
    }

    private static void WritePutResult(FieldWriter writer, long revision, KeyValue? previousPair)
    {
        writer.WriteByte(PutTag);
        writer.WriteVarint(revision);
        writer.WriteFlag(previousPair is not null);
        if (previousPair is not null)
            WritePair(writer, previousPair);
    }

    private static OperationResult? ReadOperationResult(ref FieldReader reader, byte tag, int depth)
    {
        long revision = reader.ReadVarint(long.MaxValue);
        switch (tag)
        {
            case PutTag:
                return new PutResult { Revision = revision, Previous = reader.ReadCount(1) == 1 ? ReadPair(ref reader) : null };
            case DeleteTag:
                long deletedCount = reader.ReadVarint(long.MaxValue);
                return new DeleteResult { Revision = revision, Deleted = deletedCount, Previous = ReadPairs(ref reader, int.MaxValue) };
            case RangeTag:
                long count = reader.ReadVarint(long.MaxValue);
                bool hasMore = reader.ReadFlag();
                return new RangeResult { Revision = revision, Count = count, More = hasMore, Items = ReadPairs(ref reader, int.MaxValue) };
            case TransactionTag when depth < CommandCodec.TransactionDepthMax:
                bool succeeded = reader.ReadFlag();
                return new TransactionResult { Revision = revision, Succeeded = succeeded, Results = ReadResults(ref reader, depth + 1) };
            default:
                reader.MarkFailed();
                return null;
        }
    }

    private static OperationResult[] ReadResults(ref FieldReader reader, int depth) => reader.ReadArray<OperationResult>(
        CommandCodec.ListLengthMax, depth, static (ref reader, depth) => ReadOperationResult(ref reader, reader.ReadByte(), depth));

    private static void WritePairs(FieldWriter writer, IReadOnlyList<KeyValue> pairs)
    {
        writer.WriteVarint(pairs.Count);
        foreach (KeyValue pair in pairs)
            WritePair(writer, pair);
    }

    private static void WritePair(FieldWriter writer, KeyValue pair)
    {
        writer.WriteBytes(pair.Key.Span);
        writer.WriteBytes(pair.Value.Span);
        writer.WriteVarint(pair.CreateRevision);
        writer.WriteVarint(pair.ModRevision);
        writer.WriteVarint(pair.Version);
        writer.WriteLeaseId(pair.Lease);
    }

    private static KeyValue[] ReadPairs(ref FieldReader reader, int countMax) =>
        reader.ReadArray<KeyValue>(countMax, depth: 0, static (ref reader, _) => ReadPair(ref reader));

    private static KeyValue ReadPair(ref FieldReader reader) => new()
    {
        Key = reader.ReadBytes(),
        Value = reader.ReadBytes(),
        CreateRevision = reader.ReadVarint(long.MaxValue),
        ModRevision = reader.ReadVarint(long.MaxValue),
        Version = reader.ReadVarint(long.MaxValue),
        Lease = reader.ReadLeaseId(),
    };
}
