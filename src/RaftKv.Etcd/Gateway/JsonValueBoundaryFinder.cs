using System.Buffers;
using System.Text.Json;

namespace RaftKv.Etcd.Gateway;

/// <summary>Finds the end of a JSON value in a partly received body.</summary>
internal static class JsonValueBoundaryFinder
{
    /// <summary>Returns the first complete value, or null if the buffer has none.</summary>
    /// <exception cref="Grpc.Core.RpcException">The buffer is not valid JSON.</exception>
    public static ReadOnlySequence<byte>? FindFirstCompleteValue(ReadOnlySequence<byte> buffer, bool isFinalBlock)
    {
        try
        {
            Utf8JsonReader reader = new(buffer, isFinalBlock, new JsonReaderState(new JsonReaderOptions { AllowMultipleValues = true }));
            if (!reader.Read())
                return null;
            long start = reader.TokenStartIndex;
            return reader.TrySkip() ? buffer.Slice(start, reader.BytesConsumed - start) : null;
        }
        catch (JsonException e)
        {
            throw GatewayJsonParser.CreateMalformedJsonError(e.Message);
        }
    }
}
