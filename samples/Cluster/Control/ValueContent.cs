using System.Net;

namespace RaftKv.Samples.Cluster.Control;

/// <summary>
/// The body of a put, which records whether sending has started. Until then the server cannot have seen the put, so a failure means that it was not
/// applied.
/// </summary>
internal sealed class ValueContent(byte[] value) : HttpContent
{
    public bool Started { get; private set; }

    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context)
    {
        Started = true;
        return stream.WriteAsync(value).AsTask();
    }

    protected override bool TryComputeLength(out long length)
    {
        length = value.Length;
        return true;
    }
}
