using System.Buffers;
using System.Text.Json;

namespace RaftKv.Etcd.Gateway;

/// <summary>Finds where a value ends in a body that is still arriving.</summary>
internal static class JsonFraming
{
    /// <summary>The first whole value; null when there is none yet, or no more.</summary>
    /// <exception cref="Grpc.Core.RpcException">It is no JSON.</exception>
    public static ReadOnlySequence<byte>? First(ReadOnlySequence<byte> buffer, bool isLast)
    {
        try
        {
            Utf8JsonReader reader = new(buffer, isLast, new JsonReaderState(new JsonReaderOptions { AllowMultipleValues = true }));
            if (!reader.Read())
                return null;
            long start = reader.TokenStartIndex;
            return reader.TrySkip() ? buffer.Slice(start, reader.BytesConsumed - start) : null;
        }
        catch (JsonException e)
        {
            throw JsonMessages.Malformed(e.Message);
        }
    }
}
