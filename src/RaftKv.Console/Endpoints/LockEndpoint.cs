using System.Buffers.Text;
using System.Globalization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Coordination;
using RaftKv.Diagnostics;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Lists a page of locks, elections, semaphores, barriers and services, with their holders and waiters.</summary>
/// <remarks>The keys give the order, all at one revision. What that order means depends on the kind, which the contenders' members report.</remarks>
internal sealed class LockEndpoint(KeyValueStore store, ConsoleRequestGuard guard)
{
    private const int LocksPerPage = 25;
    private const int ListedContendersMax = 20;
    private const int ValuePreviewBytes = 160;

    public void Map(RouteGroupBuilder console)
    {
        console.MapGet("api/locks", guard.WrapReadHandler(ListAsync));
        console.MapGet("api/lock", guard.WrapReadHandler(ListContendersAsync));
    }

    private async Task ListAsync(HttpContext context)
    {
        (byte[] afterName, byte[] searchText) =
            (KeyEndpoints.ReadQueryBytes(context.Request, "after"), KeyEndpoints.ReadQueryBytes(context.Request, "find"));
        List<ScannedWaitQueue> found = await ScanAsync(context, afterName, searchText, LocksPerPage + 1, static _ => true).ConfigureAwait(false);
        LocksResponse response = new(
            await DescribeAsync([.. found.Take(LocksPerPage)], from: 0, context.RequestAborted).ConfigureAwait(false),
            found.Count > LocksPerPage ? Base64Url.EncodeToString(found[LocksPerPage - 1].Name.Span) : null);
        await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.LocksResponse).ConfigureAwait(false);
    }

    private async Task ListContendersAsync(HttpContext context)
    {
        byte[] name = KeyEndpoints.ReadQueryBytes(context.Request, "name");
        int from = int.TryParse(context.Request.Query["from"], NumberStyles.None, CultureInfo.InvariantCulture, out int given) ? given : 0;
        List<ScannedWaitQueue> found = await ScanAsync(
            context, afterName: [], name, namesMax: 1, key => key.Span.LastIndexOf((byte)'/') == name.Length).ConfigureAwait(false);
        WaitQueueDto? waitQueue = (await DescribeAsync(found, from, context.RequestAborted).ConfigureAwait(false)).SingleOrDefault();
        LockResponse response = new(waitQueue, from, waitQueue?.ContenderCount - from > ListedContendersMax ? from + ListedContendersMax : null);
        await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.LockResponse).ConfigureAwait(false);
    }

    private async Task<List<ScannedWaitQueue>> ScanAsync(
        HttpContext context, byte[] afterName, byte[] searchText, int namesMax, Func<ReadOnlyMemory<byte>, bool> isWanted)
    {
        ConfidentialKeyRanges hiddenKeys = await guard.GetHiddenKeysAsync(context).ConfigureAwait(false);
        // A job's replicas and partitions have keys like those of a lock. Their own pages show them.
        (byte[] jobPrefix, byte[] partitionPrefix) = (KeyRange.ToUtf8(guard.WorkPrefix.Jobs), KeyRange.ToUtf8(guard.WorkPrefix.Partitions));
        // Without the barrier, a member that is cut off would name a former holder.
        await store.ReadBarrierAsync(context.RequestAborted).ConfigureAwait(false);
        return store.ScanLocalWaitQueues(
            afterName, searchText, namesMax,
            key => isWanted(key) && !key.Span.StartsWith(jobPrefix) && !key.Span.StartsWith(partitionPrefix) && !hiddenKeys.Contains(key));
    }

    private async Task<WaitQueueDto[]> DescribeAsync(List<ScannedWaitQueue> waitQueues, int from, CancellationToken cancellationToken)
    {
        // The oldest contenders are always included, so that all pages of a lock report the same kind.
        IEnumerable<KeyValue> contenders = waitQueues.SelectMany(
            waitQueue => waitQueue.Contenders.Take(ListedContendersMax).Concat(waitQueue.Contenders.Skip(from).Take(ListedContendersMax)));
        Dictionary<long, (LeaseOwnerDto Owner, LeaseUse Use)> owners =
            await LeaseOwners.FindAsync(store, contenders.Select(static pair => pair.Lease), cancellationToken).ConfigureAwait(false);
        return [.. waitQueues.Select(waitQueue => Describe(waitQueue, from, owners))];
    }

    private static WaitQueueDto Describe(ScannedWaitQueue waitQueue, int from, Dictionary<long, (LeaseOwnerDto Owner, LeaseUse Use)> owners)
    {
        IReadOnlyList<KeyValue> contenders = waitQueue.Contenders;
        (string? Kind, int Slots) KindOf(KeyValue pair) =>
            owners.GetValueOrDefault(pair.Lease).Use is { Kind: not null } use && (use.KeyRevision == 0 || use.KeyRevision == pair.CreateRevision)
                ? (use.Kind, use.Slots)
                : (AcquisitionRule.IsSharedLockKey(pair, waitQueue.Name.Length) ? LeaseUse.LockKind : null, 0);
        // One contender is enough to tell the kind. If several disagree, as about the size of a semaphore, nothing is claimed.
        (string? kind, int slots) = contenders.Select(KindOf).Where(static known => known.Kind is not null).Distinct().ToArray() is [var agreed]
            ? agreed
            : default;
        int? holderCount = kind switch
        {
            LeaseUse.LockKind => Math.Max(1, contenders.TakeWhile(AcquisitionRule.HasSharedLockValue).Count()),
            LeaseUse.SemaphoreKind => Math.Min(slots, contenders.Count),
            LeaseUse.ServiceKind => contenders.Count,
            LeaseUse.BarrierKind => 0,
            _ => null,
        };
        return new WaitQueueDto
        {
            Name = BytesPreviewDto.OfKey(waitQueue.Name.Span),
            Kind = holderCount is null ? null : kind,
            Slots = slots,
            ContenderCount = contenders.Count,
            HolderCount = holderCount,
            Contenders =
            [
                .. contenders.Skip(from).Take(ListedContendersMax).Select(pair => new LockContenderDto(
                    BytesPreviewDto.OfValue(pair.Value.Span, ValuePreviewBytes), LeaseDto.FormatId(pair.Lease), pair.CreateRevision,
                    owners.GetValueOrDefault(pair.Lease).Owner)),
            ],
        };
    }
}
