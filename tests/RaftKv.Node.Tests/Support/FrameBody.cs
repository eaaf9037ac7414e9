using System.Buffers;
using RaftKv.Node.Transport;
using RaftKv.Raft;

namespace RaftKv.Node.Tests.Support;

/// <summary>Creates intact and damaged frame bodies.</summary>
internal static class FrameBody
{
    private const int Rounds = 20_000;

    private static readonly WireFormat Form = new(0xABCD1234, 1, WireFormat.SupportedFeatures);

    /// <summary>The body of the one frame that was added.</summary>
    public static byte[] Of(FrameKind kind, Action<OutgoingFrameBuffer> add)
    {
        OutgoingFrameBuffer frames = new(Form);
        add(frames);
        ReadOnlySequence<byte> arrived = new(frames.WrittenMemory);
        Assert.Equal(FrameReadStatus.Done, PeerFrameCodec.TryRead(ref arrived, Form, 1_000_000, out FrameKind read, out ReadOnlySequence<byte> body));
        Assert.Equal(kind, read);
        return body.ToArray();
    }

    /// <summary>Decodes every prefix of a body and many random corruptions, none of which may throw.</summary>
    public static void DecodeDamaged(byte[] body, Action<byte[]> decode)
    {
        SplittableRandom random = new(5);
        for (int length = 0; length < body.Length; length++)
            decode(body[..length]);
        for (int round = 0; round < Rounds; round++)
        {
            byte[] garbage = [.. body];
            for (int i = 0; i <= random.Next(4); i++)
                garbage[random.Next(garbage.Length)] = (byte)random.Next(256);
            decode(garbage[..random.Next(garbage.Length + 1)]);
        }
    }
}
