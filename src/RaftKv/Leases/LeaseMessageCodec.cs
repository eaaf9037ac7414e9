using RaftKv.Commands;

namespace RaftKv.Leases;

/// <summary>
/// The datagrams that forward lease requests: a numbered request about some leases, and the leader's responses in the same order.
/// </summary>
/// <remarks>
/// <code>version: 1 byte (1), kind: 1 byte (1 request, 2 response), number: 8 bytes, count: varint, then for each
/// request: lease: 8 bytes, whether to renew it: 1 byte; response: verdict: 1 byte, time to live and remaining: varints, milliseconds.</code>
/// Kind 6 is the urgent copy of a response. It adds <see cref="LeaderLeaseResponse.KeyDetachedRevision"/> to each, as a varint.
/// Kind 7 is a request that adds the three numbers of <see cref="HeldKeys"/> to each, as varints. Releases up to 0.10 ignore it.
/// </remarks>
internal static class LeaseMessageCodec
{
    /// <summary>The maximum number of leases in a message. It fits a datagram even with the largest values.</summary>
    public const int LeasesPerMessageMax = 2048;

    private const byte Version = 1;
    private const byte RequestKind = 1;
    private const byte ResponseKind = 2;
    private const byte ResponseCopyKind = 6;
    private const byte RequestWithKeysKind = 7;

    public static ReadOnlyMemory<byte> EncodeRequest(long requestId, IReadOnlyList<LeaseCall> calls, bool withKeys) =>
        FieldWriter.MeasureAndWrite(writer =>
    {
        WriteHeader(writer, withKeys ? RequestWithKeysKind : RequestKind, requestId, calls.Count);
        foreach (LeaseCall call in calls)
        {
            writer.WriteInt64(call.LeaseId);
            writer.WriteFlag(call.IsKeepAlive);
            if (!withKeys)
                continue;
            writer.WriteVarint(call.Keys.FirstRevision);
            writer.WriteVarint(call.Keys.LastRevision);
            writer.WriteVarint(call.Keys.Count);
        }
    });

    public static ReadOnlyMemory<byte> EncodeResponse(long requestId, IReadOnlyList<LeaderLeaseResponse> responses, bool isUrgentCopy) =>
        FieldWriter.MeasureAndWrite(writer =>
    {
        WriteHeader(writer, isUrgentCopy ? ResponseCopyKind : ResponseKind, requestId, responses.Count);
        foreach (LeaderLeaseResponse response in responses)
        {
            writer.WriteByte((byte)response.Outcome);
            writer.WriteVarint(response.TimeToLiveMillis);
            writer.WriteVarint(response.RemainingMillis);
            if (isUrgentCopy)
                writer.WriteVarint(response.KeyDetachedRevision);
        }
    });

    /// <summary>Decodes a request or a response. Both lists are null for any other datagram.</summary>
    public static (long Number, List<LeaseRequest>? Requested, List<LeaderLeaseResponse>? Responses) Decode(ReadOnlyMemory<byte> datagram)
    {
        FieldReader reader = new(datagram);
        bool isKnownVersion = reader.ReadByte() == Version;
        byte kind = reader.ReadByte();
        long requestId = reader.ReadInt64();
        int count = reader.ReadCount(LeasesPerMessageMax);
        bool isRequest = kind is RequestKind or RequestWithKeysKind;
        List<LeaseRequest> requests = [];
        List<LeaderLeaseResponse> responses = [];
        for (int i = 0; i < count && !reader.HasFailed; i++)
        {
            if (isRequest)
                requests.Add(new(reader.ReadInt64(), reader.ReadFlag(), kind == RequestWithKeysKind ? ReadKeys(ref reader) : default));
            else
                responses.Add(ReadResponse(ref reader, isUrgentCopy: kind == ResponseCopyKind));
        }
        if (!isKnownVersion || !reader.IsFullyRead || !(isRequest || kind is ResponseKind or ResponseCopyKind))
            return default;
        return isRequest ? (requestId, requests, null) : (requestId, null, responses);
    }

    private static HeldKeys ReadKeys(ref FieldReader reader) =>
        new(reader.ReadVarint(long.MaxValue), reader.ReadVarint(long.MaxValue), (int)reader.ReadVarint(HeldKeys.CountMax));

    private static LeaderLeaseResponse ReadResponse(ref FieldReader reader, bool isUrgentCopy) =>
        new((LeaseRequestOutcome)reader.ReadByte(), reader.ReadVarint(long.MaxValue), reader.ReadVarint(long.MaxValue))
        {
            KeyDetachedRevision = isUrgentCopy ? reader.ReadVarint(long.MaxValue) : 0,
        };

    private static void WriteHeader(FieldWriter writer, byte kind, long requestId, int count)
    {
        writer.WriteByte(Version);
        writer.WriteByte(kind);
        writer.WriteInt64(requestId);
        writer.WriteVarint(count);
    }
}
