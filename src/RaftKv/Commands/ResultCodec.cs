using System.Buffers;
using System.Diagnostics;
using RaftKv.Transactions;

namespace RaftKv.Commands;

/// <summary>Encodes the result of a command, for its way from the state machine back to the proposer.</summary>
/// <remarks>Results are versioned and validated like commands (<see cref="CommandCodec"/>).</remarks>
internal static class ResultCodec
{
    public const byte Version = 1;

    private const byte NothingTag = 0;
    private const byte PutTag = 1;
    private const byte DeleteTag = 2;
    private const byte RangeTag = 3;
    private const byte TransactionTag = 4;

    public static ReadOnlyMemory<byte> Write(in StoreResult result)
    {
        FieldWriter writer = new();
        WriteResult(writer, result);
        writer.Begin();
        WriteResult(writer, result);
        return writer.Detach();
    }

    /// <summary>Like <see cref="Write(in StoreResult)"/>, but small results share an array.</summary>
    public static ReadOnlyMemory<byte> Write(in StoreResult result, ResponseAllocator memory)
    {
        FieldWriter writer = memory.Writer;
        writer.Reuse();
        WriteResult(writer, result);
        if (writer.Length > ResponseAllocator.ResponseBytesMax)
            return Write(result);
        memory.Begin(writer);
        WriteResult(writer, result);
        return memory.End(writer);
    }

    private static void WriteResult(FieldWriter writer, in StoreResult result)
    {
        writer.Byte(Version);
        writer.Byte((byte)result.Status);
        writer.Varint(result.Revision);
        writer.Varint(result.CompactedRevision);
        writer.Fixed(result.RequestedRevision);
        writer.Varint(result.Number);
        if (result.IsPlainPut)
            WritePut(writer, result.Revision, null);
        else if (result.Operation is null)
            writer.Byte(NothingTag);
        else
            WriteOperation(writer, result.Operation);
    }

    public static OperationStatus TryRead(ReadOnlyMemory<byte> source, out StoreResult result)
    {
        FieldReader reader = new(source);
        result = default;
        if (reader.Byte() != Version)
            return OperationStatus.InvalidData;
        StoreStatus status = (StoreStatus)reader.Byte();
        if (status is < StoreStatus.Applied or > StoreStatus.Alarmed)
            return OperationStatus.InvalidData;
        StoreResult decoded = new()
        {
            Status = status,
            Revision = reader.Varint(long.MaxValue),
            CompactedRevision = reader.Varint(long.MaxValue),
            RequestedRevision = reader.Fixed(),
            Number = reader.Varint(long.MaxValue),
            Operation = ReadOptional(ref reader),
        };
        if (!reader.Complete)
            return OperationStatus.InvalidData;
        result = decoded;
        return OperationStatus.Done;
    }

    private static OperationResult? ReadOptional(ref FieldReader reader)
    {
        byte tag = reader.Byte();
        return tag == NothingTag ? null : ReadOperation(ref reader, tag, 0);
    }

    private static void WriteOperation(FieldWriter writer, OperationResult result)
    {
        switch (result)
        {
            case PutResult put:
                WritePut(writer, put.Revision, put.Previous);
                break;
            case DeleteResult delete:
                writer.Byte(DeleteTag);
                writer.Varint(delete.Revision);
                writer.Varint(delete.Deleted);
                WritePairs(writer, delete.Previous);
                break;
            case RangeResult range:
                writer.Byte(RangeTag);
                writer.Varint(range.Revision);
                writer.Varint(range.Count);
                writer.Flag(range.More);
                WritePairs(writer, range.Items);
                break;
            case TransactionResult transaction:
                writer.Byte(TransactionTag);
                writer.Varint(transaction.Revision);
                writer.Flag(transaction.Succeeded);
                writer.Varint(transaction.Results.Count);
                foreach (OperationResult inner in transaction.Results)
                    WriteOperation(writer, inner);
                break;
            default:
                throw new UnreachableException();
        }
    }

    private static void WritePut(FieldWriter writer, long revision, KeyValue? previous)
    {
        writer.Byte(PutTag);
        writer.Varint(revision);
        writer.Flag(previous is not null);
        if (previous is not null)
            WritePair(writer, previous);
    }

    private static OperationResult? ReadOperation(ref FieldReader reader, byte tag, int depth)
    {
        long revision = reader.Varint(long.MaxValue);
        switch (tag)
        {
            case PutTag:
                return new PutResult { Revision = revision, Previous = reader.Count(1) == 1 ? ReadPair(ref reader) : null };
            case DeleteTag:
                long deleted = reader.Varint(long.MaxValue);
                return new DeleteResult { Revision = revision, Deleted = deleted, Previous = ReadPairs(ref reader, int.MaxValue) };
            case RangeTag:
                long count = reader.Varint(long.MaxValue);
                bool more = reader.Flag();
                return new RangeResult { Revision = revision, Count = count, More = more, Items = ReadPairs(ref reader, int.MaxValue) };
            case TransactionTag when depth < CommandCodec.DepthMax:
                bool succeeded = reader.Flag();
                return new TransactionResult { Revision = revision, Succeeded = succeeded, Results = ReadResults(ref reader, depth + 1) };
            default:
                reader.Fail();
                return null;
        }
    }

    private static List<OperationResult> ReadResults(ref FieldReader reader, int depth)
    {
        int count = reader.Count(CommandCodec.ListMax);
        List<OperationResult> results = new(Math.Min(count, CommandCodec.InitialCapacityMax));
        for (int i = 0; i < count && !reader.Failed; i++)
        {
            if (ReadOperation(ref reader, reader.Byte(), depth) is { } result)
                results.Add(result);
        }
        return results;
    }

    private static void WritePairs(FieldWriter writer, IReadOnlyList<KeyValue> pairs)
    {
        writer.Varint(pairs.Count);
        foreach (KeyValue pair in pairs)
            WritePair(writer, pair);
    }

    private static void WritePair(FieldWriter writer, KeyValue pair)
    {
        writer.Bytes(pair.Key.Span);
        writer.Bytes(pair.Value.Span);
        writer.Varint(pair.CreateRevision);
        writer.Varint(pair.ModRevision);
        writer.Varint(pair.Version);
        writer.Lease(pair.Lease);
    }

    private static List<KeyValue> ReadPairs(ref FieldReader reader, int max)
    {
        int count = reader.Count(max);
        List<KeyValue> pairs = new(Math.Min(count, CommandCodec.InitialCapacityMax));
        for (int i = 0; i < count && !reader.Failed; i++)
            pairs.Add(ReadPair(ref reader));
        return pairs;
    }

    private static KeyValue ReadPair(ref FieldReader reader) => new()
    {
        Key = reader.Bytes(),
        Value = reader.Bytes(),
        CreateRevision = reader.Varint(long.MaxValue),
        ModRevision = reader.Varint(long.MaxValue),
        Version = reader.Varint(long.MaxValue),
        Lease = reader.Lease(),
    };
}
