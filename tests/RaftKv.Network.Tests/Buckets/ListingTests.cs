using System.Text.RegularExpressions;
using RaftKv.Backups;
using Page = RaftKv.Tests.Network.Buckets.PagedListing.Page;

namespace RaftKv.Tests.Network.Buckets;

/// <summary>However a service divides a listing into pages, the listing is whole or fails.</summary>
public sealed class ListingTests
{
    private const int Keys = 10;

    private static readonly Lazy<Task<IReadOnlyDictionary<string, byte[]>>> TenPuts = new(SaveTenPutsAsync);
    private static readonly Dictionary<string, byte[]> Letters = "abcdefghij".ToDictionary(static letter => $"{letter}", static _ => (byte[])[]);

    public static TheoryData<Service> Services => [Service.S3, Service.Azure];

    [Fact]
    public async Task A_restore_continues_after_the_last_name_of_a_truncated_page_without_a_token()
    {
        using PagedListing bucket = new(Service.S3, await TenPuts.Value, static at => new Page(at, at + 4) { HasToken = false });

        Assert.Equal(Keys, await RestoreAndCountAsync(RestorePoint.Find(new RestoreOptions { Target = bucket.Target })));
    }

    [Theory, MemberData(nameof(Services))]
    public async Task A_repeated_token_ends_a_restore_at_once(Service service)
    {
        using PagedListing bucket = new(service, await TenPuts.Value, static _ => new Page(0, 4) { IsTokenUnique = false });

        IOException refusal = Assert.ThrowsAny<IOException>(() => RestorePoint.Find(new RestoreOptions { Target = bucket.Target }));

        Assert.Contains("repeats a continuation token", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(2, bucket.Requests);
    }

    [Theory]
    [InlineData(Service.S3, 4)]
    [InlineData(Service.Azure, 4)]
    [InlineData(Service.Azure, 0)]
    public async Task Endless_pages_without_a_new_name_fail_the_listing(Service service, int names)
    {
        using PagedListing bucket = new(service, Letters, _ => new Page(0, names));

        IOException refusal = await Assert.ThrowsAsync<TargetRefusedException>(() => bucket.Target.ListAsync(default));

        Assert.Contains("pages without a new name", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(4, false)]
    [InlineData(0, false)]
    [InlineData(4, true)]
    public async Task A_truncated_page_without_a_token_fails_the_listing_if_its_last_name_does_not_lead_further(int names, bool isUnsorted)
    {
        using PagedListing bucket = new(Service.S3, Letters, at => new Page(isUnsorted ? at : 0, (isUnsorted ? at : 0) + names)
        {
            HasToken = false, IsReversed = isUnsorted,
        });

        IOException refusal = await Assert.ThrowsAsync<TargetRefusedException>(() => bucket.Target.ListAsync(default));

        Assert.Contains("without a continuation token", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_full_page_that_does_not_say_whether_it_is_truncated_is_not_taken_for_the_last()
    {
        using PagedListing bucket = new(Service.S3, Letters, static at => new Page(at, at + 5)
        {
            HasToken = false, Rewrite = static xml => Regex.Replace(xml, "<IsTruncated>.*</IsTruncated>", ""),
        });

        Assert.Equal(Letters.Keys, await bucket.Target.ListAsync(default));
    }

    [Theory]
    [InlineData(Service.S3, "")]
    [InlineData(Service.S3, "<html><body>Please wait</body></html>")]
    [InlineData(Service.S3, "<ListBucketResult><Contents><Key>p/e</Key></Contents>")]
    [InlineData(Service.Azure, "")]
    [InlineData(Service.Azure, "<html><body>Please wait</body></html>")]
    [InlineData(Service.Azure, "<EnumerationResults><Blobs>")]
    public async Task A_response_that_is_not_a_whole_page_fails_the_listing_and_may_be_retried(Service service, string body)
    {
        using PagedListing bucket = new(service, Letters, at => new Page(at, at + 4) { Rewrite = xml => at == 0 ? xml : body });

        IOException failure = await Assert.ThrowsAsync<IOException>(() => bucket.Target.ListAsync(default));

        Assert.Contains("cut off or malformed", failure.Message, StringComparison.Ordinal);
    }

    [Theory, MemberData(nameof(Services))]
    public async Task Names_outside_the_prefix_are_not_listed(Service service)
    {
        using PagedListing bucket = new(service, Letters, static _ => new Page(0, Letters.Count)
        {
            Rewrite = static xml => xml.Replace("p/a", "p", StringComparison.Ordinal).Replace("p/b", "q/b", StringComparison.Ordinal),
        });

        Assert.Equal(Letters.Keys.Skip(2), await bucket.Target.ListAsync(default));
    }

    [Theory, MemberData(nameof(Services))]
    public async Task With_drawn_pages_every_restore_is_whole_or_refused(Service service)
    {
        IReadOnlyDictionary<string, byte[]> files = await TenPuts.Value;

        await DrawAsync(service, files, rounds: 20, async target =>
        {
            Assert.Equal(files.Keys.Order(StringComparer.Ordinal), (await target.ListAsync(default)).Order(StringComparer.Ordinal));
            Assert.Equal(Keys, await RestoreAndCountAsync(RestorePoint.Find(new RestoreOptions { Target = target })));
        });
    }

    [Theory, MemberData(nameof(Services))]
    public async Task With_drawn_pages_pruning_deletes_exactly_the_generations_that_are_not_kept(Service service)
    {
        List<BackupFileName> files = [];
        for (long revision = 1, parent = 0; revision <= 12; parent = files[^1].Id, revision++)
        {
            long id = revision % 3 == 1 ? BackupFileName.CreateFullBackupId(1 + (revision / 3), 0) : (2 * revision) + 1;
            if (id % 2 == 0)
                files.Add(new BackupFileName(1, DateTimeOffset.UnixEpoch.AddSeconds(revision), 0, revision, id, 0));
            files.Add(new BackupFileName(1, DateTimeOffset.UnixEpoch.AddSeconds(revision), revision, revision + 1, id, parent));
        }
        BackupState state = new() { LastFullBackup = files.Last(static file => file.IsFullBackup), FullBackupGeneration = 4 };

        await DrawAsync(service, files.ToDictionary(static file => file.ToString(), static _ => (byte[])[]), rounds: 40, async target =>
        {
            BackupHistory listed = new BackupHistoryGraph(await target.ListAsync(default)).GetHistory(1);
            Assert.Equal(files[..8].ToHashSet(), [.. BackupRetentionPolicy.FindOutdatedFiles(listed, state, keepCount: 2)]);
        });
    }

    private static async Task DrawAsync(Service service, IReadOnlyDictionary<string, byte[]> files, int rounds, Func<IBackupTarget, Task> check)
    {
        int refusals = 0;
        for (int round = 0; round < Seeds.Rounds(rounds); round++)
        {
            Random random = new((int)Seeds.First + round);
            using PagedListing bucket = new(service, files, at => DrawPage(service, random, at));
            Exception? failure = await Record.ExceptionAsync(() => check(bucket.Target));
            Assert.True(failure is null or TargetRefusedException, $"Seed {(int)Seeds.First + round}: {failure}");
            refusals += failure is null ? 0 : 1;
        }
        Assert.InRange(refusals, 0, Seeds.Rounds(rounds) * 3 / 4);
    }

    // Azure marks a page as truncated only by its token.
    private static Page DrawPage(Service service, Random random, int at) => (random.Next(8) switch
    {
        0 => new Page(at, at),
        1 => new Page(at - 3, at),
        2 or 3 => new Page(at - random.Next(1, 4), at + random.Next(1, 6)),
        _ => new Page(at, at + random.Next(1, 8)),
    }) with
    {
        HasToken = service == Service.Azure || random.Next(4) > 0,
        IsTokenUnique = random.Next(2) == 0,
    };

    private static async Task<long> RestoreAndCountAsync(RestorePoint point)
    {
        KeyValueStoreOptions options = new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit, LogSegmentBytes = 64 * 1024 };
        point.Restore(options);
        await using KeyValueStore store = await KeyValueStore.OpenAsync(options);
        return await store.CountAsync(KeyRange.All);
    }

    private static async Task<IReadOnlyDictionary<string, byte[]>> SaveTenPutsAsync()
    {
        using MockBucket bucket = new(Service.S3);
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new()
        {
            Storage = new MemoryDirectory(),
            RequestTimeout = Until.WaitLimit,
            Backup = new() { Target = bucket.Target, Interval = TimeSpan.FromMilliseconds(10), Timeout = Until.WaitLimit },
        });
        await Until.True(() => store.BackupStatus!.LastGood is not null, "the first backup is saved");
        for (int key = 0; key < Keys; key++)
        {
            long revision = (await store.PutAsync($"key{key}", "v")).Revision;
            await Until.True(() => store.BackupStatus!.Revision == revision, "the key is saved");
        }
        return bucket.Files;
    }
}
