using System.Buffers;

namespace RaftKv.Node.Transport;

/// <summary>Reads one frame at a time, for handshakes and request-response exchanges.</summary>
internal static class FrameReader
{
    /// <summary>Waits for one frame. <see cref="FrameStatus.NeedMore"/> means that the connection closed before the frame was complete.</summary>
    public static FrameStatus Read(PeerConnection connection, WireFormat format, int bodyBytesMax, out FrameKind kind, out byte[] body)
    {
        while (true)
        {
            ReadOnlySequence<byte> unreadBytes = connection.ReceiveBuffer.UnreadBytes;
            long initialLength = unreadBytes.Length;
            FrameStatus status = Frame.TryRead(ref unreadBytes, format, bodyBytesMax, out kind, out ReadOnlySequence<byte> frameBody);
            body = status == FrameStatus.Done ? frameBody.ToArray() : [];
            connection.ReceiveBuffer.Consume(initialLength - unreadBytes.Length);
            if (status != FrameStatus.NeedMore || !connection.Receive())
                return status;
        }
    }

    /// <summary>Describes what is wrong with a frame, for the log and for the peer.</summary>
    public static string Describe(FrameStatus status) => status switch
    {
        FrameStatus.NotAFrame => "it does not speak this protocol",
        FrameStatus.UnknownVersion => "it speaks another version of this protocol",
        FrameStatus.WrongCluster => "it belongs to another cluster",
        FrameStatus.TooLarge => "it announced a frame over the limit",
        FrameStatus.BadChecksum => "the checksum of a frame does not match",
        FrameStatus.Malformed => "a frame is malformed",
        _ => "it closed the connection",
    };
}
