using Google.Protobuf;
using RaftKv.Etcd.Wire;
using RaftKv.Watch;

namespace RaftKv.Etcd;

/// <summary>Converts between etcd's messages and the store's types. Bytes are shared, because neither side modifies them.</summary>
internal static class EtcdMessageConverter
{
    /// <summary>Decodes an etcd key range. An empty end means a single key, and a single zero byte means no upper bound.</summary>
    public static KeyRange Range(ByteString key, ByteString rangeEnd)
    {
        if (rangeEnd.IsEmpty)
            return KeyRange.Single(key.Memory);
        return rangeEnd.Length == 1 && rangeEnd[0] == 0 ? KeyRange.From(key.Memory) : KeyRange.Between(key.Memory, rangeEnd.Memory);
    }

    public static ByteString ToByteString(ReadOnlyMemory<byte> bytes) => bytes.IsEmpty ? ByteString.Empty : UnsafeByteOperations.UnsafeWrap(bytes);

    public static Wire.KeyValue ToWireKeyValue(KeyValue pair) => ToWireKeyValue(pair, hidesLease: false);

    public static Wire.KeyValue ToWireKeyValue(KeyValue pair, bool hidesLease) => new()
    {
        Key = ToByteString(pair.Key),
        Value = ToByteString(pair.Value),
        CreateRevision = pair.CreateRevision,
        ModRevision = pair.ModRevision,
        Version = pair.Version,
        Lease = hidesLease ? 0 : pair.Lease,
    };

    public static Event ToWireEvent(WatchEvent watchEvent) => new()
    {
        Type = watchEvent.Kind == WatchEventKind.Delete ? Wire.Event.Types.EventType.Delete : Wire.Event.Types.EventType.Put,
        Kv = watchEvent.Current is { } current
            ? ToWireKeyValue(current)
            : new Wire.KeyValue { Key = ToByteString(watchEvent.Key), ModRevision = watchEvent.Revision },
        PrevKv = watchEvent.Previous is { } previous ? ToWireKeyValue(previous) : null,
    };

    public static PutResponse ToPutResponse(PutResult result, ResponseHeader header) => new()
    {
        Header = header,
        PrevKv = result.Previous is { } previous ? ToWireKeyValue(previous) : null,
    };

    public static DeleteRangeResponse ToDeleteResponse(DeleteResult result, ResponseHeader header)
    {
        DeleteRangeResponse response = new() { Header = header, Deleted = result.Deleted };
        response.PrevKvs.AddRange(result.Previous.Select(ToWireKeyValue));
        return response;
    }

    public static RangeResponse Range(RangeResult result, ResponseHeader header, bool hidesLeases = false)
    {
        RangeResponse response = new() { Header = header, Count = result.Count, More = result.More };
        response.Kvs.Capacity = result.Items.Count;
        foreach (KeyValue pair in result.Items)
            response.Kvs.Add(ToWireKeyValue(pair, hidesLeases));
        return response;
    }
}
