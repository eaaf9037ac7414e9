using System.Text;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Routing;
using RaftKv.Coordination;
using RaftKv.Diagnostics;
using RaftKv.Hosting.Jobs;
using RaftKv.Leases;
using RaftKv.Raft;
using RaftKv.WebConsole.Answers;
using LeaseAnswer = RaftKv.WebConsole.Answers.LeaseAnswer;

namespace RaftKv.WebConsole.Endpoints;

/// <summary>Lists leases, and the holders and waiters of locks, elections and semaphores. Their keys have the form <c>name/lease</c>.</summary>
internal sealed class LeaseEndpoint(KeyValueStore store, ConsoleGate gate)
{
    private const int LeasesMax = 200;
    private const int KeysMax = 20;
    private const int PreviewBytes = 160;

    private static readonly byte[] Shared = "shared"u8.ToArray();
    private static readonly ReadOptions Local = new() { Serializable = true };

    public void Map(RouteGroupBuilder console) => console.MapGet("api/leases", gate.Read(SendAsync));

    private async Task SendAsync(HttpContext context)
    {
        IReadOnlyList<long> ids = await store.Leases.ListAsync(context.RequestAborted).ConfigureAwait(false);
        ConfidentialKeys hidden = await gate.HiddenFromAsync(context).ConfigureAwait(false);
        ILookup<long, InstanceAnswer> instances = await FindInstancesAsync(context.RequestAborted).ConfigureAwait(false);
        List<LeaseAnswer> leases = [];
        List<KeyValue> places = [];
        foreach (long id in ids.Take(LeasesMax))
        {
            if (await store.Leases.GetAsync(id, withKeys: true, context.RequestAborted).ConfigureAwait(false) is not { } lease)
                continue;
            ReadOnlyMemory<byte>[] shown = [.. lease.Keys.Where(key => !hidden.Contains(key))];
            leases.Add(Describe(lease, shown, instances[id].FirstOrDefault()));
            foreach (ReadOnlyMemory<byte> key in shown.Where(key => NameLength(key.Span, id) > 0))
            {
                if (!await BelongsToWorkAsync(key[..NameLength(key.Span, id)], context.RequestAborted).ConfigureAwait(false)
                    && await store.GetAsync(key, Local, context.RequestAborted).ConfigureAwait(false) is { } place)
                    places.Add(place);
            }
        }
        LeasesAnswer answer = new() { Count = ids.Count, Leases = leases, Lines = Lines(places, instances) };
        await ConsoleGate.SendAsync(context, answer, ConsoleJson.Default.LeasesAnswer).ConfigureAwait(false);
    }

    // A lock key identifies only a lease. To find its owner, ask each member which leases its process holds.
    private async Task<ILookup<long, InstanceAnswer>> FindInstancesAsync(CancellationToken cancellationToken)
    {
        ClusterFacts facts = ClusterFacts.Parse(await store.Diagnostics.CollectAsync(withHashes: false, cancellationToken).ConfigureAwait(false));
        return facts.Answers.SelectMany(static member => member.Leases, static (member, lease) => (member, lease)).ToLookup(
            static held => held.lease,
            held => new InstanceAnswer(store.Diagnostics.LabelOf(new NodeId(held.member.Id)), held.member.Host, held.member.Process));
    }

    private static LeaseAnswer Describe(LeaseStatus lease, ReadOnlyMemory<byte>[] shown, InstanceAnswer? instance) => new()
    {
        Instance = instance,
        Id = LeaseAnswer.IdOf(lease.Id),
        Seconds = lease.TimeToLive.TotalSeconds,
        SecondsLeft = lease.Remaining.TotalSeconds,
        KeyCount = lease.Keys.Count,
        Keys = [.. shown.Take(KeysMax).Select(static key => BytesAnswer.OfKey(key.Span))],
    };

    // A job's replicas, and a queue's idle consumers of release 0.3, have keys like those of a lock. The pages for jobs and queues show them.
    private async Task<bool> BelongsToWorkAsync(ReadOnlyMemory<byte> lockName, CancellationToken cancellationToken)
    {
        const string Takers = "/takers";
        string name = Encoding.UTF8.GetString(lockName.Span);
        return name.EndsWith(Takers, StringComparison.Ordinal)
            ? await store.GetAsync(QueueKeys.NameRoot + name[..^Takers.Length], Local, cancellationToken).ConfigureAwait(false) is not null
            : name.StartsWith(JobKeys.Root, StringComparison.Ordinal);
    }

    // Returns the length of the name in a key of the form name/lease, or 0 for any other key.
    private static int NameLength(ReadOnlySpan<byte> key, long lease)
    {
        byte[] end = Encoding.UTF8.GetBytes($"/{LeaseAnswer.IdOf(lease)}");
        return key.EndsWith(end) ? key.Length - end.Length : 0;
    }

    private static List<WaitQueueAnswer> Lines(List<KeyValue> places, ILookup<long, InstanceAnswer> instances) =>
    [
        .. places.GroupBy(static place => Convert.ToHexString(place.Key.Span[..NameLength(place.Key.Span, place.Lease)]))
            .OrderBy(static line => line.Key, StringComparer.Ordinal)
            .Select(line => new WaitQueueAnswer
            {
                Name = BytesAnswer.OfKey(Convert.FromHexString(line.Key)),
                Places = Places([.. line.OrderBy(static place => place.CreateRevision)], instances),
            }),
    ];

    // The first contender is a holder. If it holds a shared lock, the shared contenders that directly follow it are holders too.
    private static List<ContenderAnswer> Places(List<KeyValue> line, ILookup<long, InstanceAnswer> instances)
    {
        int sharing = line.TakeWhile(static place => place.Value.Span.SequenceEqual(Shared)).Count();
        return
        [
            .. line.Select((place, at) => new ContenderAnswer(
                BytesAnswer.OfKey(place.Key.Span), BytesAnswer.OfValue(place.Value.Span, PreviewBytes), LeaseAnswer.IdOf(place.Lease),
                place.CreateRevision, at < Math.Max(1, sharing), instances[place.Lease].FirstOrDefault())),
        ];
    }
}
