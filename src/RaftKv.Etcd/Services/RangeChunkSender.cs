using Grpc.Core;
using RaftKv.Etcd.Errors;
using RaftKv.Etcd.Wire;

namespace RaftKv.Etcd.Services;

/// <summary>
/// Sends a range in chunks, all at one revision. The next chunk is read only after the connection has accepted the previous one. So a range of any
/// size needs the memory of one chunk, and a stalled client pins no pages of the store.
/// </summary>
/// <param name="store">The store.</param>
/// <param name="send">Sends a chunk to the client.</param>
/// <param name="hidesLeases">Whether to omit the pairs' lease IDs.</param>
internal sealed class RangeChunkSender(KeyValueStore store, Func<RangeResponse, Task> send, bool hidesLeases)
{
    /// <summary>A chunk is sent when it reaches this size.</summary>
    public const int ChunkBytes = 256 * 1024;

    // Read only a few pairs at a time, because each pair can be as large as a request.
    private const int PageSize = 16;

    private static readonly Status SortUnsupported = new(StatusCode.Unimplemented, "RangeStream does not support custom sort orders");
    private static readonly Status FilterUnsupported = new(StatusCode.Unimplemented, "RangeStream does not support revision filters");

    /// <summary>Rejects sort orders and revision filters, which a streamed range does not support.</summary>
    public static void Check(RangeRequest request)
    {
        if (request is not ({ SortOrder: RangeRequest.Types.SortOrder.None }
            or { SortOrder: RangeRequest.Types.SortOrder.Ascend, SortTarget: RangeRequest.Types.SortTarget.Key }))
            throw SortUnsupported.Error();
        if (request is not { MinModRevision: 0, MaxModRevision: 0, MinCreateRevision: 0, MaxCreateRevision: 0 })
            throw FilterUnsupported.Error();
    }

    /// <summary>Sends all but the last chunk.</summary>
    /// <returns>The last chunk, with <c>count</c> and <c>more</c>, and the store's revision at the start.</returns>
    public async Task<(RangeResponse Last, long Revision)> SendAsync(KeyRange range, RangeOptions options, CancellationToken cancellationToken)
    {
        RangeOptions counting = new() { Serializable = options.Serializable, Revision = options.Revision, CountOnly = true };
        RangeResult total = await store.RangeAsync(range, counting, cancellationToken).ConfigureAwait(false);
        RangeResponse chunk = new();
        if (!options.CountOnly)
        {
            RangeOptions pages = new()
            {
                Serializable = true,
                Revision = options.Revision == 0 ? total.Revision : options.Revision,
                Limit = options.Limit,
                KeysOnly = options.KeysOnly,
                PageSize = PageSize,
            };
            int bytes = 0;
            await foreach (KeyValue found in store.EnumerateAsync(range, pages, cancellationToken).ConfigureAwait(false))
            {
                if (bytes >= ChunkBytes)
                {
                    await send(chunk).ConfigureAwait(false);
                    (chunk, bytes) = (new RangeResponse(), 0);
                }
                chunk.Kvs.Add(WireConverter.Pair(found, hidesLeases));
                bytes += chunk.Kvs[^1].CalculateSize();
            }
            chunk.More = options.Limit > 0 && total.Count > options.Limit;
        }
        chunk.Count = total.Count;
        return (chunk, total.Revision);
    }
}
