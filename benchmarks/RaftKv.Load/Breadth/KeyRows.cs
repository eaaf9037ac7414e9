using RaftKv.Client;
using RaftKv.Coordination;
using RaftKv.Transactions;
using RaftKv.Watch;
using static RaftKv.Load.Breadth.Bench;
using static RaftKv.Load.Breadth.Row;

namespace RaftKv.Load.Breadth;

/// <summary>The rows of keys, typed values, transactions, watches, leases, views and mirrors.</summary>
internal static class KeyRows
{
    private const int LaterWrites = 20_000;

    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    public static Row[] All { get; } =
    [
        Filled("put", "a put among N keys", b => b.Store.PutAsync(Key(7), Value).AsTask()),
        Filled("get", "a get among N keys", b => b.Store.GetAsync(Key(7)).AsTask()),
        Filled("count", "a count of N keys", b => b.Store.CountAsync(Keys).AsTask()),
        Filled("page", "a page of 100 of N keys", b => b.Store.RangeAsync(Keys, new RangeOptions { Limit = 100 }).AsTask()),
        Filled("page-last", "the last 100 of N keys", b => b.Store.RangeAsync(Keys, new RangeOptions { Limit = 100, Descending = true }).AsTask()),
        Filled("range", "a range of N keys", b => b.Store.RangeAsync(Keys).AsTask()) with { IsLinear = true },
        Filled("enumerate", "enumerating N keys", b => b.Store.EnumerateAsync(Keys).CountAsync().AsTask()) with { IsLinear = true },
        Filled("sorted", "the 10 newest of N keys", b =>
            b.Store.RangeAsync(Keys, new RangeOptions { Limit = 10, SortBy = SortBy.ModRevision, Descending = true }).AsTask())
            with { IsLinear = true },
        new("large-value", "a put and a get of N bytes", 50_000, Both, b =>
        {
            byte[] value = JsonOrders.Next(new Random(1), b.N);
            return Ready(async () =>
            {
                await b.Store.PutAsync(Key(0), value);
                await b.Store.GetAsync(Key(0));
            });
        }) { IsLinear = true },
        new("delete", "deleting N keys", 1000, Both, b => Ready(() => b.Store.DeleteAsync(Keys).AsTask(), () => b.FillAsync())) { IsLinear = true },
        new("page-deleted", "a page of 100 behind N deleted keys", 1000, Both, async b =>
        {
            await b.FillAsync(Prefix + "a");
            await b.FillAsync(Prefix + "b");
            long revision = (await b.Member.DeleteAsync(KeyRange.Prefix(Prefix + "a"))).Revision;
            await b.Member.PutAsync("later", Value);
            return new(() => b.Store.RangeAsync(Keys, new RangeOptions { Limit = 100, Revision = revision }).AsTask());
        }) { IsLinear = true },
        Pinned("pinned-page", "the next 100 of N keys, 20,000 writes later", (b, revision) => Pages(b, revision, isDescending: false))
            with { Limit = Limit.TimesCpu(10, "current-page", 100_000) },
        Pinned("pinned-back", "the previous 100 of N keys, 20,000 writes later", (b, revision) => Pages(b, revision, isDescending: true)),
        Pinned("current-page", "the next 100 of N current keys, after those writes", (b, _) => Pages(b, 0, isDescending: false)),
        Pinned("pinned-count", "a count of N keys, 20,000 writes later", (b, revision) =>
            () => b.Store.CountAsync(Keys, new ReadOptions { Revision = revision }).AsTask()),
        new("past-get", "a get of a version before N later ones", 300, Both, async b =>
        {
            ReadOptions first = new() { Revision = (await b.Member.PutAsync(Key(0), Value)).Revision };
            await RepeatAsync(b.N, _ => b.Member.PutAsync(Key(0), Value).AsTask());
            return new(() => b.Store.GetAsync(Key(0), first).AsTask());
        }),
        new("compact", "compacting N versions", 1000, Both, b =>
        {
            long revision = 0;
            return Ready(() => b.Store.CompactAsync(revision).AsTask(), async () => revision = await b.FillAsync());
        }) { IsLinear = true },
        new("expiring-put", "a put with a time to live among N such keys", 300, Both, async b =>
        {
            PutOptions expiring = new() { TimeToLive = Hour };
            await RepeatAsync(b.N, number => b.Store.PutAsync(Key(number), Value, expiring).AsTask());
            return new(() => b.Store.PutAsync(Key(7), Value, expiring).AsTask());
        }),

        Typed("typed-put", "a typed put of N records", (b, fleet) => b.Store.PutAsync(Key(0), fleet, Documents.Default.Fleet).AsTask()),
        Typed("typed-get", "a typed get of N records", (b, _) => b.Store.GetAsync(Key(0), Documents.Default.Fleet).AsTask()),
        Typed("typed-update", "an update of a value with N records", (b, _) =>
            b.Store.UpdateAsync(Key(0), Documents.Default.Fleet, static old => old! with { Version = old.Version + 1 }).AsTask()),
        Filled("typed-range", "a typed range of N keys", b => b.Store.RangeAsync(Keys, Documents.Default.Device).AsTask()) with { IsLinear = true },

        new("txn", "a transaction with N compares and puts", 12, Both, b => Ready(() => b.Store.TransactAsync(Transaction
            .When([.. Enumerable.Range(0, b.N).Select(static number => Compare.Version(Key(number)).Greater(-1))])
            .Then([.. Enumerable.Range(0, b.N).Select(static number => Operation.Put(Key(number), Value))])).AsTask())) { IsLinear = true },
        Filled("txn-compare", "a transaction that compares N keys as a range", b => b.Store.TransactAsync(
            Transaction.When(Compare.ModRevision(Keys).Less(long.MaxValue)).Then(Operation.Put("sum", "1"))).AsTask()) with { IsLinear = true },
        Filled("txn-keys", "an optimistic transaction that reads and writes N keys", b => b.Store.TransactAsync(async transaction =>
        {
            for (int number = 0; number < b.N; number++)
                transaction.Put(Key(number), (await transaction.GetAsync(Key(number)))!);
        }).AsTask()) with { Size = 10, IsLinear = true },
        Filled("txn-count", "a count of N keys in a transaction", b =>
            b.Store.TransactAsync(static transaction => transaction.CountAsync(Keys).AsTask()).AsTask())
            with { Size = 10_000, Limit = Limit.TimesBytes(5, "txn-count", 1000) },
        Filled("txn-range", "a range of N keys in a transaction", b =>
            b.Store.TransactAsync(static transaction => transaction.RangeAsync(Keys).AsTask()).AsTask())
            with { IsLinear = true, Limit = Limit.TimesBytes(1.35, "range", 10_000) },

        Filled("watch", "a watch of N keys, until its first event", async b =>
        {
            WatchOptions from = new() { FromRevision = (await b.Store.PutAsync(Key(7), Value)).Revision };
            await b.Store.WatchAsync(Keys, from).FirstAsync(static batch => batch.Events.Count > 0);
        }),
        Filled("watch-history", "a watch that replays N changes", b =>
            b.Store.WatchAsync(Keys, new WatchOptions { FromRevision = 1 }).SelectMany(static batch => batch.Events).Take(b.N).CountAsync().AsTask())
            with { IsLinear = true },
        Filled("feed-open", "a feed's first N keys", b =>
            b.Store.ReadFeedAsync(Keys).FirstAsync(static next => next.Kind == FeedEventKind.Progress).AsTask()) with { IsLinear = true },
        new("feed-resume", "resuming a feed of N keys for one change", 1000, Both, async b =>
        {
            await b.FillAsync();
            string cursor = (await b.Store.ReadFeedAsync(Keys).FirstAsync(static next => next.Kind == FeedEventKind.Progress)).Cursor;
            await b.Member.PutAsync(Key(7), Value);
            return new(() => b.Store.ReadFeedAsync(Keys, cursor).FirstAsync(static next => next.Kind == FeedEventKind.Put).AsTask());
        }),
        Idle("idle-feeds", "a put beside N idle feeds", (b, prefix) =>
        {
            b.Keep(b.Store.ReadFeedAsync(KeyRange.Prefix(prefix), cancellationToken: b.Stop).CountAsync().AsTask());
            return Task.CompletedTask;
        }),
        Idle("idle-watches", "a put beside N idle watches", (b, prefix) =>
        {
            b.Keep(b.Store.WatchAsync(KeyRange.Prefix(prefix), b.Stop).CountAsync().AsTask());
            return Task.CompletedTask;
        }),

        Leased("lease", "granting, renewing and revoking a lease among N", async b =>
        {
            long id = (await b.Store.Leases.GrantAsync(Hour)).Id;
            await b.Store.Leases.KeepAliveAsync(id);
            await b.Store.Leases.RevokeAsync(id);
        }),
        Leased("lease-list", "listing N leases", b => b.Store.Leases.ListAsync().AsTask()) with { IsLinear = true },
        new("lease-status", "the time left of a lease with N keys", 1000, Both, async b =>
        {
            long id = await FillLeaseAsync(b);
            return new(() => b.Store.Leases.GetAsync(id).AsTask());
        }),
        new("lease-revoke", "revoking a lease with N keys", 1000, Both, b =>
        {
            long id = 0;
            return Ready(() => b.Store.Leases.RevokeAsync(id).AsTask(), async () => id = await FillLeaseAsync(b));
        }) { IsLinear = true },

        Filled("view-open", "opening a view of N keys", async b => await (await OpenViewAsync(b, Prefix)).DisposeAsync()) with { IsLinear = true },
        new("view-change", "a change in a view of N keys", 1000, Both, async b =>
        {
            await b.FillAsync(value: Device.SampleJson);
            PrefixView<Device> view = b.Keep(await OpenViewAsync(b, Prefix));
            return new(async () => await view.WaitAsync((await b.Store.PutAsync(Key(7), Device.SampleJson)).Revision));
        }),
        new("view-changes", "listing one change in a view of N keys", 1000, Both, async b =>
        {
            await b.FillAsync(value: Device.SampleJson);
            PrefixView<Device> view = b.Keep(await OpenViewAsync(b, Prefix));
            PrefixSnapshot<Device> earlier = view.Current;
            PrefixSnapshot<Device> later = await view.WaitAsync((await b.Store.PutAsync(Key(7), Device.SampleJson)).Revision);
            return new(() => Task.FromResult(later.ChangesSince(earlier).Single()));
        }),
        Idle("idle-views", "a put beside N idle views", async (b, prefix) => b.Keep(await OpenViewAsync(b, prefix)))
            with { Limit = Limit.TimesBytes(2, "idle-views", 1) },
        Filled("mirror-open", "opening a mirror of N keys", async b => await (await Mirror.OpenAsync(b.Store, Keys)).DisposeAsync())
            with { IsLinear = true },
        new("mirror-change", "a change in a mirror of N keys", 1000, Both, async b =>
        {
            await b.FillAsync();
            Mirror mirror = b.Keep(await Mirror.OpenAsync(b.Store, Keys));
            return new(async () => await mirror.WaitAsync((await b.Store.PutAsync(Key(7), Value)).Revision));
        }),
        Idle("idle-mirrors", "a put beside N idle mirrors", async (b, prefix) => b.Keep(await Mirror.OpenAsync(b.Store, KeyRange.Prefix(prefix))))
            with { Limit = Limit.TimesBytes(2, "idle-mirrors", 1) },
    ];

    /// <summary>A row whose call needs N keys.</summary>
    public static Row Filled(string name, string what, Func<Bench, Task> call) => new(name, what, 1000, Both, async b =>
    {
        await b.FillAsync(value: Device.SampleJson);
        return new(() => call(b));
    });

    /// <summary>A call that needs no preparation.</summary>
    public static Task<Call> Ready(Func<Task> run, Func<Task>? reset = null) => Task.FromResult(new Call(run, reset));

    // The later writes change, create and delete keys all over the range.
    private static Row Pinned(string name, string what, Func<Bench, long, Func<Task>> call) => new(name, what, 10_000, Both, async b =>
    {
        long revision = await b.FillAsync();
        await b.WriteAsync(LaterWrites, number => new((Key((int)(number * 7919L % b.N)), number % 10) switch
        {
            (var key, 0) => Operation.Delete(key),
            (var key, 1) => Operation.Put(key + "+", Value),
            (var key, _) => Operation.Put(key, Value),
        }));
        return new(call(b, revision));
    });

    private static Func<Task> Pages(Bench b, long revision, bool isDescending)
    {
        KeyRange rest = Keys;
        return async () =>
        {
            RangeResult page = await b.Store.RangeAsync(rest, new RangeOptions { Limit = 100, Revision = revision, Descending = isDescending });
            rest = !page.More ? Keys : isDescending ? Keys.Before(page.Items[^1].Key) : Keys.After(page.Items[^1].Key);
        };
    }

    private static Row Typed(string name, string what, Func<Bench, Fleet, Task> call) => new(name, what, 100, Both, async b =>
    {
        Fleet fleet = new(1, [.. Enumerable.Range(0, b.N).Select(static number => new Device(Key(number), number))]);
        await b.Store.PutAsync(Key(0), fleet, Documents.Default.Fleet);
        return new(() => call(b, fleet));
    }) { IsLinear = true };

    private static Row Idle(string name, string what, Func<Bench, string, Task> open) => new(name, what, 10, Both, async b =>
    {
        for (int number = 0; number < b.N; number++)
            await open(b, Key(number, "idle/") + "/");
        return new(() => b.Store.PutAsync(Key(0), Value).AsTask());
    });

    private static Row Leased(string name, string what, Func<Bench, Task> call) => new(name, what, 1000, Both, async b =>
    {
        await RepeatAsync(b.N, _ => b.Member.Leases.GrantAsync(Hour).AsTask());
        return new(() => call(b));
    });

    private static async Task<long> FillLeaseAsync(Bench b)
    {
        long id = (await b.Member.Leases.GrantAsync(Hour)).Id;
        await b.FillAsync(options: new PutOptions { Lease = id });
        return id;
    }

    private static Task<PrefixView<Device>> OpenViewAsync(Bench b, string prefix) => b.Store.OpenViewAsync(prefix, Documents.Default.Device);
}
