using System.Buffers;

namespace RaftKv.Node.Transport;

/// <summary>Reads one frame at a time, for handshakes and request-response exchanges.</summary>
internal static class FrameReader
{
    /// <summary>Waits for one frame. <see cref="FrameReadStatus.NeedMore"/> means that the connection closed before the frame was complete.</summary>
    public static FrameReadStatus Read(PeerConnection connection, WireFormat format, int bodyBytesMax, out FrameKind kind, out byte[] body)
    {
        while (true)
        {
            ReadOnlySequence<byte> unreadBytes = connection.ReceiveBuffer.UnreadBytes;
            long initialLength = unreadBytes.Length;
            FrameReadStatus status = PeerFrameCodec.TryRead(ref unreadBytes, format, bodyBytesMax, out kind, out ReadOnlySequence<byte> frameBody);
            body = status == FrameReadStatus.Done ? frameBody.ToArray() : [];
            connection.ReceiveBuffer.Consume(initialLength - unreadBytes.Length);
            if (status != FrameReadStatus.NeedMore || !connection.TryReceiveMoreBytes())
                return status;
        }
    }

    /// <summary>Describes what is wrong with a frame, for the log and for the peer.</summary>
    public static string DescribeFailure(FrameReadStatus status) => status switch
    {
        FrameReadStatus.NotAFrame => "it does not speak this protocol",
        FrameReadStatus.UnknownVersion => "it speaks another version of this protocol",
        FrameReadStatus.WrongCluster => "it belongs to another cluster",
        FrameReadStatus.TooLarge => "it announced a frame over the limit",
        FrameReadStatus.BadChecksum => "the checksum of a frame does not match",
        FrameReadStatus.Malformed => "a frame is malformed",
        _ => "it closed the connection",
    };
}
