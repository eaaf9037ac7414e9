using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Diagnostics;
using RaftKv.Leases;
using RaftKv.Raft;
using RaftKv.WebConsole.Responses;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Lists leases, and the holders and waiters of locks, elections and semaphores. Their keys have the form <c>name/lease</c>.</summary>
internal sealed class LeaseEndpoint(KeyValueStore store, ConsoleRequestGuard guard)
{
    private const int ListedLeasesMax = 200;
    private const int KeysPerLeaseMax = 20;
    private const int ValuePreviewBytes = 160;

    private static readonly byte[] SharedLockValue = "shared"u8.ToArray();
    private static readonly ReadOptions LocalReadOptions = new() { Serializable = true };

    public void Map(RouteGroupBuilder console) => console.MapGet("api/leases", guard.WrapReadHandler(ListAsync));

    private async Task ListAsync(HttpContext context)
    {
        IReadOnlyList<long> leaseIds = await store.Leases.ListAsync(context.RequestAborted).ConfigureAwait(false);
        ConfidentialKeyRanges hiddenKeys = await guard.GetHiddenKeysAsync(context).ConfigureAwait(false);
        ILookup<long, LeaseOwnerDto> ownersByLeaseId = await FindLeaseOwnersAsync(context.RequestAborted).ConfigureAwait(false);
        List<LeaseDto> leases = [];
        List<KeyValue> lockKeys = [];
        foreach (long id in leaseIds.Take(ListedLeasesMax))
        {
            if (await store.Leases.GetAsync(id, withKeys: true, context.RequestAborted).ConfigureAwait(false) is not { } lease)
                continue;
            ReadOnlyMemory<byte>[] visibleKeys = [.. lease.Keys.Where(key => !hiddenKeys.Contains(key))];
            leases.Add(ToLeaseDto(lease, visibleKeys, ownersByLeaseId[id].FirstOrDefault()));
            foreach (ReadOnlyMemory<byte> key in visibleKeys.Where(key => LockNameLength(key.Span, id) > 0))
            {
                if (!await IsJobOrQueueKeyAsync(key[..LockNameLength(key.Span, id)], context.RequestAborted).ConfigureAwait(false)
                    && await store.GetAsync(key, LocalReadOptions, context.RequestAborted).ConfigureAwait(false) is { } lockKey)
                    lockKeys.Add(lockKey);
            }
        }
        LeasesResponse response = new() { Count = leaseIds.Count, Leases = leases, Lines = BuildWaitQueues(lockKeys, ownersByLeaseId) };
        await ConsoleRequestGuard.SendJsonAsync(context, response, ConsoleJsonContext.Default.LeasesResponse).ConfigureAwait(false);
    }

    // A lock key identifies only a lease. To find its owner, ask each member which leases its process holds.
    private async Task<ILookup<long, LeaseOwnerDto>> FindLeaseOwnersAsync(CancellationToken cancellationToken)
    {
        ClusterFacts facts = ClusterFacts.Parse(await store.Diagnostics.CollectAsync(withHashes: false, cancellationToken).ConfigureAwait(false));
        return facts.Answers.SelectMany(static member => member.Leases, static (member, lease) => (member, lease)).ToLookup(
            static pair => pair.lease,
            pair => new LeaseOwnerDto(store.Diagnostics.LabelOf(new NodeId(pair.member.Id)), pair.member.Host, pair.member.Process));
    }

    private static LeaseDto ToLeaseDto(LeaseStatus lease, ReadOnlyMemory<byte>[] visibleKeys, LeaseOwnerDto? leaseOwner) => new()
    {
        Instance = leaseOwner,
        Id = LeaseDto.FormatId(lease.Id),
        Seconds = lease.TimeToLive.TotalSeconds,
        SecondsLeft = lease.Remaining.TotalSeconds,
        KeyCount = lease.Keys.Count,
        Keys = [.. visibleKeys.Take(KeysPerLeaseMax).Select(static key => BytesPreviewDto.OfKey(key.Span))],
    };

    // A job's replicas, and a queue's idle consumers of release 0.3, have keys like those of a lock. The pages for jobs and queues show them.
    private async Task<bool> IsJobOrQueueKeyAsync(ReadOnlyMemory<byte> lockName, CancellationToken cancellationToken)
    {
        const string ConsumersSuffix = "/takers";
        string name = Encoding.UTF8.GetString(lockName.Span);
        return name.EndsWith(ConsumersSuffix, StringComparison.Ordinal)
            ? await store.GetAsync(guard.WorkPrefix.Queues + name[..^ConsumersSuffix.Length], LocalReadOptions, cancellationToken)
                .ConfigureAwait(false) is not null
            : name.StartsWith(guard.WorkPrefix.Jobs, StringComparison.Ordinal);
    }

    // Returns the length of the name in a key of the form name/lease, or 0 for any other key.
    private static int LockNameLength(ReadOnlySpan<byte> key, long leaseId)
    {
        byte[] suffix = Encoding.UTF8.GetBytes($"/{LeaseDto.FormatId(leaseId)}");
        return key.EndsWith(suffix) ? key.Length - suffix.Length : 0;
    }

    private static List<WaitQueueDto> BuildWaitQueues(List<KeyValue> lockKeys, ILookup<long, LeaseOwnerDto> ownersByLeaseId) =>
    [
        .. lockKeys.GroupBy(static lockKey => Convert.ToHexString(lockKey.Key.Span[..LockNameLength(lockKey.Key.Span, lockKey.Lease)]))
            .OrderBy(static waitQueue => waitQueue.Key, StringComparer.Ordinal)
            .Select(waitQueue => new WaitQueueDto
            {
                Name = BytesPreviewDto.OfKey(Convert.FromHexString(waitQueue.Key)),
                Places = BuildContenders([.. waitQueue.OrderBy(static lockKey => lockKey.CreateRevision)], ownersByLeaseId),
            }),
    ];

    // The first contender is a holder. If it holds a shared lock, the shared contenders that directly follow it are holders too.
    private static List<LockContenderDto> BuildContenders(List<KeyValue> waitQueue, ILookup<long, LeaseOwnerDto> ownersByLeaseId)
    {
        int sharedHolderCount = waitQueue.TakeWhile(static lockKey => lockKey.Value.Span.SequenceEqual(SharedLockValue)).Count();
        return
        [
            .. waitQueue.Select((lockKey, index) => new LockContenderDto(
                BytesPreviewDto.OfKey(lockKey.Key.Span), BytesPreviewDto.OfValue(lockKey.Value.Span, ValuePreviewBytes),
                LeaseDto.FormatId(lockKey.Lease),
                lockKey.CreateRevision, index < Math.Max(1, sharedHolderCount), ownersByLeaseId[lockKey.Lease].FirstOrDefault())),
        ];
    }
}
