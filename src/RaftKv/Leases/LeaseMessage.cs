using RaftKv.Commands;

namespace RaftKv.Leases;

/// <summary>
/// The datagrams that forward lease requests: a numbered request about some leases, and the leader's responses in the same order.
/// </summary>
/// <remarks>
/// <code>version: 1 byte (1), kind: 1 byte (1 request, 2 response), number: 8 bytes, count: varint, then for each
/// request: lease: 8 bytes, whether to renew it: 1 byte; response: verdict: 1 byte, time to live and remaining: varints, milliseconds.</code>
/// </remarks>
internal static class LeaseMessage
{
    /// <summary>The maximum number of leases in a message. It fits a datagram even with the largest values.</summary>
    public const int LeasesMax = 2048;

    private const byte Version = 1;
    private const byte RequestKind = 1;
    private const byte ResponseKind = 2;

    public static ReadOnlyMemory<byte> EncodeRequest(long requestId, IReadOnlyList<LeaseCall> calls) => FieldWriter.Write(writer =>
    {
        WriteHeader(writer, RequestKind, requestId, calls.Count);
        foreach (LeaseCall call in calls)
        {
            writer.Fixed(call.Id);
            writer.Flag(call.IsKeepAlive);
        }
    });

    public static ReadOnlyMemory<byte> EncodeResponse(long requestId, IReadOnlyList<LeaderLeaseResponse> responses) => FieldWriter.Write(writer =>
    {
        WriteHeader(writer, ResponseKind, requestId, responses.Count);
        foreach (LeaderLeaseResponse response in responses)
        {
            writer.Byte((byte)response.Outcome);
            writer.Varint(response.TimeToLive);
            writer.Varint(response.Remaining);
        }
    });

    /// <summary>Decodes a request or a response. Both lists are null for any other datagram.</summary>
    public static (long Number, List<(long Id, bool KeepsAlive)>? Requested, List<LeaderLeaseResponse>? Responses) Read(ReadOnlyMemory<byte> datagram)
    {
        FieldReader reader = new(datagram);
        bool isKnownVersion = reader.Byte() == Version;
        byte kind = reader.Byte();
        long requestId = reader.Fixed();
        int count = reader.Count(LeasesMax);
        List<(long, bool)> requests = [];
        List<LeaderLeaseResponse> responses = [];
        for (int i = 0; i < count && !reader.Failed; i++)
        {
            if (kind == RequestKind)
                requests.Add((reader.Fixed(), reader.Flag()));
            else
                responses.Add(new LeaderLeaseResponse((LeaseOutcome)reader.Byte(), reader.Varint(long.MaxValue), reader.Varint(long.MaxValue)));
        }
        if (!isKnownVersion || !reader.Complete || kind is not (RequestKind or ResponseKind))
            return default;
        return kind == RequestKind ? (requestId, requests, null) : (requestId, null, responses);
    }

    private static void WriteHeader(FieldWriter writer, byte kind, long requestId, int count)
    {
        writer.Byte(Version);
        writer.Byte(kind);
        writer.Fixed(requestId);
        writer.Varint(count);
    }
}
