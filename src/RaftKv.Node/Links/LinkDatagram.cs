using System.Buffers;
using System.Buffers.Binary;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Raft.Messages;

namespace RaftKv.Node.Links;

/// <summary>What hosts exchange to compare their links. The encoding is in docs/internals/wire.md.</summary>
internal abstract record LinkDatagram
{
    /// <summary>Shared with the reports of group 0, whether or not it exists. Earlier releases ignore the kinds that they do not know.</summary>
    public static readonly GroupId Channel = ReportChannel.Of(default);

    private enum Kind : byte
    {
        Ping = 32,
        Pong,
        TrialRequest,
        TrialChunk,
        TrialChunkReceipt,
        FasterLink,
        TimeoutNowCopy,
    }

    public static bool IsLinkDatagram(GroupId channel, ReadOnlySpan<byte> bytes) =>
        channel == Channel && bytes is [>= (byte)Kind.Ping and <= (byte)Kind.TimeoutNowCopy, ..];

    /// <summary>Returns null for a malformed datagram.</summary>
    public static LinkDatagram? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
            return null;
        Kind kind = (Kind)bytes[0];
        if (kind == Kind.TimeoutNowCopy)
            return MessageCodec.TryRead(bytes[1..], out Message? message) == OperationStatus.Done && message is TimeoutNow copy
                ? new TimeoutNowCopy(copy)
                : null;
        long[] fields = new long[(bytes.Length - 1) / sizeof(long)];
        for (int i = 0; i < fields.Length; i++)
            fields[i] = BinaryPrimitives.ReadInt64LittleEndian(bytes[OffsetOf(i)..]);
        return (kind, fields) switch
        {
            (Kind.Ping or Kind.Pong, [var sentAt, var traffic, var settledTraffic, ..]) =>
                new Ping(TimeSpan.FromTicks(sentAt), traffic, settledTraffic) { IsResponse = kind == Kind.Pong },
            (Kind.TrialRequest, [var trial, > 0 and <= LinkTrial.ChunksMax and var chunks, var deadline, .. var peers]) =>
                new TrialRequest(trial, (int)chunks, TimeSpan.FromTicks(deadline), [.. peers.Select(static id => new NodeId(id))]),
            (Kind.TrialChunk, [var trial, var waitsForDisk, ..]) => new TrialChunk(trial, waitsForDisk != 0),
            (Kind.TrialChunkReceipt, [var trial, ..]) => new TrialChunkReceipt(trial),
            (Kind.FasterLink, [var trial, var to, ..]) => new FasterLink(trial, new NodeId(to)),
            _ => null,
        };
    }

    public abstract byte[] Encode();

    private static byte[] Encode(Kind kind, ReadOnlySpan<long> fields, int bytesMin = 0)
    {
        byte[] bytes = new byte[Math.Max(bytesMin, OffsetOf(fields.Length))];
        bytes[0] = (byte)kind;
        for (int i = 0; i < fields.Length; i++)
            BinaryPrimitives.WriteInt64LittleEndian(bytes.AsSpan(OffsetOf(i)), fields[i]);
        return bytes;
    }

    private static int OffsetOf(int field) => 1 + (field * sizeof(long));

    /// <summary>Measures the round trip behind the queued data. The receiver returns it unchanged.</summary>
    /// <param name="SentAt">The sender's time.</param>
    /// <param name="Traffic">The bytes that the sender's links had carried by then.</param>
    /// <param name="SettledTraffic">How many of those were known not to be queued ahead of this ping.</param>
    public sealed record Ping(TimeSpan SentAt, long Traffic, long SettledTraffic) : LinkDatagram
    {
        public bool IsResponse { get; init; }

        public override byte[] Encode() => Encode(IsResponse ? Kind.Pong : Kind.Ping, [SentAt.Ticks, Traffic, SettledTraffic]);
    }

    /// <summary>Asks a host to send a number of chunks to each of the other peers, and to report the links that meet the deadline.</summary>
    public sealed record TrialRequest(long Trial, int ChunksPerPeer, TimeSpan Deadline, IReadOnlyList<NodeId> Peers) : LinkDatagram
    {
        public override byte[] Encode() =>
            Encode(Kind.TrialRequest, [Trial, ChunksPerPeer, Deadline.Ticks, .. Peers.Select(static peer => peer.Value)]);
    }

    /// <summary>Padding that represents entries.</summary>
    /// <param name="Trial">The trial's number.</param>
    /// <param name="WaitsForDisk">Whether the receipt must wait for the receiver's pending log writes.</param>
    public sealed record TrialChunk(long Trial, bool WaitsForDisk) : LinkDatagram
    {
        public override byte[] Encode() => Encode(Kind.TrialChunk, [Trial, WaitsForDisk ? 1 : 0], LinkTrial.ChunkBytes);
    }

    public sealed record TrialChunkReceipt(long Trial) : LinkDatagram
    {
        public override byte[] Encode() => Encode(Kind.TrialChunkReceipt, [Trial]);
    }

    /// <summary>The sender's link to a peer has met the trial's deadline.</summary>
    public sealed record FasterLink(long Trial, NodeId To) : LinkDatagram
    {
        public override byte[] Encode() => Encode(Kind.FasterLink, [Trial, To.Value]);
    }

    /// <summary>Carries the message on the urgent connection, which release 0.10 would close if the message came as itself.</summary>
    public sealed record TimeoutNowCopy(TimeoutNow Message) : LinkDatagram
    {
        public override byte[] Encode()
        {
            ArrayBufferWriter<byte> writer = new();
            writer.Write([(byte)Kind.TimeoutNowCopy]);
            MessageCodec.Write(Message, writer);
            return writer.WrittenSpan.ToArray();
        }
    }
}
