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
/// <param name="omitsLeaseIds">Whether to omit the pairs' lease IDs.</param>
internal sealed class RangeChunkSender(KeyValueStore store, Func<RangeResponse, Task> send, bool omitsLeaseIds)
{
    /// <summary>A chunk is sent when it reaches this size.</summary>
    public const int ChunkBytes = 256 * 1024;

    // Read only a few pairs at a time, because each pair can be as large as a request.
    private const int KeysPerRead = 16;

    private static readonly Status UnsupportedSortStatus = new(StatusCode.Unimplemented, "RangeStream does not support custom sort orders");
    private static readonly Status UnsupportedFilterStatus = new(StatusCode.Unimplemented, "RangeStream does not support revision filters");

    /// <summary>Rejects sort orders and revision filters, which a streamed range does not support.</summary>
    public static void RejectSortsAndRevisionFilters(RangeRequest request)
    {
        if (request is not ({ SortOrder: RangeRequest.Types.SortOrder.None }
            or { SortOrder: RangeRequest.Types.SortOrder.Ascend, SortTarget: RangeRequest.Types.SortTarget.Key }))
            throw UnsupportedSortStatus.ToException();
        if (request is not { MinModRevision: 0, MaxModRevision: 0, MinCreateRevision: 0, MaxCreateRevision: 0 })
            throw UnsupportedFilterStatus.ToException();
    }

    /// <summary>Sends all but the last chunk.</summary>
    /// <returns>The last chunk, with <c>count</c> and <c>more</c>, and the store's revision at the start.</returns>
    public async Task<(RangeResponse Last, long Revision)> SendAllButLastChunkAsync(
        KeyRange range, RangeOptions options, CancellationToken cancellationToken)
    {
        RangeOptions countOptions = new() { Serializable = options.Serializable, Revision = options.Revision, CountOnly = true };
        RangeResult countResult = await store.RangeAsync(range, countOptions, cancellationToken).ConfigureAwait(false);
        RangeResponse chunk = new();
        if (!options.CountOnly)
        {
            RangeOptions pageOptions = new()
            {
                Serializable = true,
                Revision = options.Revision == 0 ? countResult.Revision : options.Revision,
                Limit = options.Limit,
                KeysOnly = options.KeysOnly,
                PageSize = KeysPerRead,
            };
            int bytesInChunk = 0;
            await foreach (KeyValue storedPair in store.EnumerateAsync(range, pageOptions, cancellationToken).ConfigureAwait(false))
            {
                if (bytesInChunk >= ChunkBytes)
                {
                    await send(chunk).ConfigureAwait(false);
                    (chunk, bytesInChunk) = (new RangeResponse(), 0);
                }
                chunk.Kvs.Add(EtcdMessageConverter.ToWireKeyValue(storedPair, omitsLeaseIds));
                bytesInChunk += chunk.Kvs[^1].CalculateSize();
            }
            chunk.More = options.Limit > 0 && countResult.Count > options.Limit;
        }
        chunk.Count = countResult.Count;
        return (chunk, countResult.Revision);
    }
}
