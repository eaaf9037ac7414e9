using System.Text;
using RaftKv.Objects;
using RaftKv.Raft;
using RaftKv.Records;

namespace RaftKv.Testing.Backups;

/// <summary>The writes that backups treat specially: users and other records, cache entries, leases, and a replicated object.</summary>
internal static class BackupWorkloadActions
{
    /// <summary>Old values of these keys are dropped if they begin with <see cref="CacheValuePrefix"/>.</summary>
    public const string CacheKeyPrefix = "~cache/";

    public const string CacheValuePrefix = "c";

    private static readonly string[] ActionNames = ["user", "record", "cache", "cache", "grant", "command", "command", "snapshot"];

    public static string PickRandomAction(SplittableRandom random) => ActionNames[random.Next(ActionNames.Length)];

    public static async Task RunAsync(
        string action, KeyValueStore store, Func<ReplicatedObject<ReplicatedCounterState>> getCounter, SplittableRandom random)
    {
        string randomNumberText = FormattableString.Invariant($"{random.Next(1000)}");
        switch (action)
        {
            case "user" or "record":
                RecordChange change = new()
                {
                    Name = action == "user" ? "etcd/auth" : $"record/{randomNumberText[^1]}",
                    Value = Encoding.ASCII.GetBytes(randomNumberText),
                    IsDeletion = random.Chance(0.2),
                };
                await store.Records.ChangeAsync([change]).InPlace();
                break;
            case "cache":
                // Declare the cache prefix at random, so that it may come before or after the first entries.
                if (random.Chance(0.5))
                    await store.DropOldValuesAsync(Encoding.ASCII.GetBytes(CacheKeyPrefix), Encoding.ASCII.GetBytes(CacheValuePrefix)).InPlace();
                await store.PutAsync(
                    CacheKeyPrefix + "entry",
                    random.Next(4) switch { 0 => "", 1 => randomNumberText, _ => CacheValuePrefix + randomNumberText }).InPlace();
                break;
            case "grant":
                long leaseId = (await store.Leases.GrantAsync(TimeSpan.FromMilliseconds(1000 + random.Next(1000))).InPlace()).Id;
                await store.PutAsync("~leased/" + randomNumberText, "", new PutOptions { Lease = leaseId }).InPlace();
                if (random.Chance(0.5))
                    await store.Leases.RevokeAsync(leaseId).InPlace();
                break;
            case "command":
                await getCounter().ExecuteAsync(ReplicatedCounterState.IncrementCommand).InPlace();
                break;
            case "snapshot":
                await getCounter().SnapshotAsync().InPlace();
                break;
            default:
                throw new FormatException($"'{action}' is not a valid backup scenario action.");
        }
    }
}
