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
            ReadOnlySequence<byte> received = connection.Received.Unread;
            long initialLength = received.Length;
            FrameStatus status = Frame.TryRead(ref received, format, bodyBytesMax, out kind, out ReadOnlySequence<byte> found);
            body = status == FrameStatus.Done ? found.ToArray() : [];
            connection.Received.Consume(initialLength - received.Length);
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
