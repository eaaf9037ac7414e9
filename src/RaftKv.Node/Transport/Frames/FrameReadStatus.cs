namespace RaftKv.Node.Transport;

/// <summary>The result of reading one frame. Any value except the first two ends the connection.</summary>
internal enum FrameReadStatus : byte
{
    Done,
    NeedMore,
    NotAFrame,
    UnknownVersion,
    WrongCluster,
    TooLarge,
    BadChecksum,
    Malformed,
}
