using System.Text.Json.Serialization.Metadata;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using RaftKv.Client;
using RaftKv.Coordination;
using RaftKv.Hosting.Locks;
using RaftKv.Housekeeping;
using RaftKv.Node;
using RaftKv.Objects;
using RaftKv.Operations;
using RaftKv.Raft;
using RaftKv.Storage.Local;
using RaftKv.Tests.Objects;
using RaftKv.Tests.Support;
using RaftKv.Transactions;
using RaftKv.Watch;

namespace RaftKv.Hosting.Tests.Boundary;

#pragma warning disable xUnit1051 // The calls are written as users write them.

/// <summary>Makes one overload of each call, through a function that starts the call and waits until it has ended.</summary>
internal sealed class PublicCalls(Action<string, Func<Task>> run)
{
    private static readonly JsonTypeInfo<int> Number = ViewTests.ViewJson.Default.Int32;
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);
    private static readonly byte[] Bytes = [1];
    private static readonly NodeId Unknown = new(99);

    public void OfKeysAndLeases(IKeyValueStore store)
    {
        KeyRange keys = KeyRange.Prefix("k");
        long revision = Call("put", () => store.PutAsync("k", "1")).Revision;
        Call("expiring put", () => store.PutAsync("e", "1", new PutOptions { TimeToLive = Hour }));
        Call("get", () => store.GetAsync("k"));
        Call("typed get", () => store.GetAsync("k", Number));
        Call("typed put", () => store.PutAsync("k", 1, Number));
        Call("typed range", () => store.RangeAsync(keys, Number));
        Call("range", () => store.RangeAsync(keys));
        Call("count", () => store.CountAsync(keys));
        First("enumerate", store.EnumerateAsync(keys));
        First("watch", store.WatchAsync(keys, new WatchOptions { FromRevision = revision }));
        First("watch with a leader", store.WatchAsync(keys, new WatchOptions { FromRevision = revision, RequiresLeader = true }));
        First("feed", store.ReadFeedAsync(keys));
        Call("transact", () => store.TransactAsync(Transaction.Always(Operation.Put("k", "2"))));
        Call("update", () => store.UpdateAsync("k", Number, static number => number + 1));
        Call("optimistic", () => store.TransactAsync(static transaction => transaction.GetAsync("k").AsTask()));
        Call("update with revision", () => store.UpdateWithRevisionAsync("k", Number, static number => number + 1));
        Call("optimistic pair", () => store.TransactWithRevisionAsync(static transaction => transaction.GetPairAsync("k").AsTask()));
        Call("optimistic range", () => store.TransactAsync(transaction => transaction.RangeAsync(keys).AsTask()));
        Call("optimistic count", () => store.TransactAsync(transaction => transaction.CountAsync(keys).AsTask()));
        Call("delete", () => store.DeleteAsync("k"));
        Call("compact", () => store.CompactAsync(revision));
        Call("restore revision", () => store.GetRestoreRevisionAsync());
        long lease = Call("grant", () => store.Leases.GrantAsync(Hour)).Id;
        Call("keep alive", () => store.Leases.KeepAliveAsync(lease));
        Call("get lease", () => store.Leases.GetAsync(lease, withKeys: true));
        Call("list leases", () => store.Leases.ListAsync());
        Call("revoke", () => store.Leases.RevokeAsync(lease));
    }

    public void OfViews(IKeyValueStore store)
    {
        PrefixView<int> view = CallTask("open view", () => store.OpenViewAsync("v/", Number));
        run("wait for view", () => WaitForNextPut(revision => view.WaitAsync(revision)));
        run("wait for view with a leader", () => WaitForNextPut(revision => view.WaitAsync(revision, requiresLeader: true)));
        First("follow view", view.FollowAsync());
        Call("close view", view.DisposeAsync);
        Mirror mirror = CallTask("open mirror", () => Mirror.OpenAsync(store, KeyRange.Prefix("v/")));
        run("wait for mirror", () => WaitForNextPut(revision => mirror.WaitAsync(revision)));
        First("follow mirror", mirror.FollowAsync());
        run("close mirror", () => Task.WhenAll(mirror.Completion, mirror.DisposeAsync().AsTask()));

        Task WaitForNextPut(Func<long, Task> wait) =>
            Task.WhenAll(wait(store.PutAsync("v/a", "1").AsTask().Result.Revision + 1), store.PutAsync("v/a", "2").AsTask());
    }

    public void OfPrimitives(IKeyValueStore store)
    {
        LockOptions lasting = new() { TimeToLive = Hour };
        LockHandle held = Call("lock", () => store.Locks.AcquireAsync("l", lasting));
        Call("try lock", () => store.Locks.TryAcquireAsync("l"));
        Call("time out", () => store.Locks.AcquireOrDefaultAsync("l", new LockOptions { WaitTimeout = TimeSpan.FromMilliseconds(10) }));
        Call("guarded write", () => held.TransactAsync(Transaction.Always(Operation.Put("g", ""))));
        Call("release", held.ReleaseAsync);
        Call("dispose hold", Call("semaphore", () => store.Semaphores.AcquireAsync("s", 2)).DisposeAsync);
        Call("release permit", Call("try semaphore", () => store.Semaphores.AcquireOrDefaultAsync("s", 2))!.ReleaseAsync);
        Call("barrier", () => store.Barriers.SignalAndWaitAsync("b", 1));
        Call("add", () => store.Counters.AddAsync("c"));
        Call("read counter", () => store.Counters.GetAsync("c"));
        First("lead", store.Elections.LeadAsync("election", Bytes, lasting), leadership =>
        {
            Call("proclaim", () => leadership.ProclaimAsync(Bytes));
            Call("get leader", () => store.Elections.GetLeaderAsync("election"));
            First("observe leader", store.Elections.ObserveAsync("election"));
        });
        ServiceRegistration registration = Call("register", () => store.Services.RegisterAsync("service", Bytes));
        Call("list instances", () => store.Services.ListAsync("service"));
        First("observe instances", store.Services.ObserveAsync("service"));
        Call("unregister", registration.DisposeAsync);
        using CancellationTokenSource stopping = new();
        run("run partitions", () => store.Partitions.RunAsync("p", 1, (_, _) => stopping.CancelAsync(), lasting, stopping.Token));
    }

    public void OfQueues(IKeyValueStore store)
    {
        Coordination.Queues queues = store.Queues;
        WaitOptions lasting = new() { TimeToLive = Hour, WaitTimeout = Hour };
        Call("enqueue", () => queues.EnqueueAsync("q", Bytes));
        Call("prepare", () => queues.PrepareEnqueueAsync("q", Bytes));
        Call("prepare schedule", () => queues.PrepareScheduleAsync("q", Bytes));
        string id = Call("schedule", () => queues.ScheduleAsync("q", Bytes, Hour));
        Call("retry now", () => queues.RetryNowAsync("q", id));
        Call("cancel", () => queues.CancelAsync("q", id));
        Call("status", () => queues.GetStatusAsync("q"));
        Call("list items", () => queues.ListItemsAsync("q", QueueItemState.Running));
        Call("pause", () => queues.PauseAsync("q"));
        Call("resume", () => queues.ResumeAsync("q"));
        QueueItem item = Call("take", () => queues.TakeAsync("q", lasting))!;
        Call("abandon", () => item.AbandonAsync());
        item = Call("take again", () => queues.TakeAsync("q", lasting))!;
        Call("complete", () => item.CompleteAsync());
        Call("enqueue another", () => queues.EnqueueAsync("q", Bytes));
        item = Call("take another", () => queues.TakeAsync("q", lasting))!;
        Call("try complete", () => item.TryCompleteAsync(Transaction.Always(Operation.Put("g", ""))));
        First("list dead letters", queues.ListDeadLettersAsync("q"));
        Call("requeue one", () => queues.RequeueDeadLetterAsync("q", id));
        Call("requeue all", () => queues.RequeueDeadLettersAsync("q"));
        Call("delete dead letter", () => queues.DeleteDeadLetterAsync("q", id));
        Call("enqueue in a group", () => queues.EnqueueAsync("grouped", Bytes, group: "g"));
        Call("prepare in a group", () => queues.PrepareEnqueueAsync("grouped", Bytes, group: "g"));
        Call("group status", () => queues.GetGroupStatusAsync("grouped", "g"));
        Call("list a group", () => queues.ListGroupItemsAsync("grouped", "g"));
        Call("purge a group", () => queues.PurgeGroupAsync("grouped", "g"));
    }

    public void OfIntegrations(IKeyValueStore store)
    {
        using ServiceProvider services =
            new RaftKvBuilder(new ServiceCollection().AddSingleton(store)).AddDistributedCache().Services.BuildServiceProvider();
        IDistributedCache cache = services.GetRequiredService<IDistributedCache>();
        run("cache set", () => cache.SetAsync("k", Bytes, new DistributedCacheEntryOptions { SlidingExpiration = Hour }));
        run("cache get", () => cache.GetAsync("k"));
        run("cache refresh", () => cache.RefreshAsync("k"));
        run("cache remove", () => cache.RemoveAsync("k"));
        Call("provider release", Call("provider lock", () => new StoreLockProvider(store).CreateLock("p").AcquireAsync()).DisposeAsync);
    }

    public void OfClient(string endPoint)
    {
        RaftKvClient client = new(new RaftKvClientOptions { EndPoints = endPoint, RequestTimeout = TimeSpan.FromMinutes(1) });
        run("server status", () => client.Administration.GetStatusAsync());
        run("list members", () => client.Administration.ListMembersAsync());
        run("download backup", () => client.Administration.BackupAsync(Stream.Null));
        Call("close client", client.DisposeAsync);
    }

    public void OfMember(KeyValueStore store)
    {
        Call("read barrier", () => store.ReadBarrierAsync());
        Call("read", () => store.ReadAsync(Transaction.Always(Operation.Range(KeyRange.All)), serializable: false));
        Call("open range", () => store.OpenRangeAsync(KeyRange.All)).Dispose();
        Call("try read", () => store.TryReadAsync(Transaction.Always(Operation.Range(KeyRange.All)), serializable: false, long.MaxValue));
        Call("open image", () => store.OpenImageAsync()).Dispose();
        long session = Call("open session", () => store.OpenWriteSessionAsync());
        Call("write once", () => store.WriteOnceAsync(Operation.Put("g", ""), new WriteId(session, 0, 1)));
        long lease = Call("member's grant", () => store.Leases.GrantAsync(Hour)).Id;
        Call("member's revoke", () => store.RevokeLeaseAsync(lease));
        using WatchSet watches = store.OpenWatches();
        watches.Add(1, KeyRange.Prefix("g"));
        run("wait for watches", () => Task.WhenAll(watches.WaitAsync(), store.PutAsync("g", "").AsTask()));
        Call("drop old values", () => store.DropOldValuesAsync(Bytes));
        Call("list alarms", () => store.Alarms.ListAsync());
        Call("end alarm", () => store.Alarms.EndAsync(AlarmKind.NoSpace));
        Call("list records", () => store.Records.ListAsync());
        Call("change record", () => store.Records.ChangeAsync([new() { Name = "r", Value = Bytes }]));
        Call("get record", () => store.Records.GetAsync("r"));
        Rejected("transfer", () => store.TransferLeadershipAsync(Unknown));
        Rejected("move leader", () => store.Members.MoveLeaderAsync(Unknown));
        Rejected("operator's transfer", () => store.Operations.MoveLeaderAsync(Unknown.Value));
        Rejected("operator's change", () => store.Operations.ChangeMembersAsync(new() { Action = MembershipAction.Promote, Member = Unknown.Value }));
        run("wait for leader", () => store.WaitForLeaderAsync());
        First("watch leader", store.WatchLeaderAsync());
        run("activate format", () => store.Members.ActivateFormatAsync());
        run("backup", () => store.BackupAsync(Stream.Null));
        run("diagnostics", () => store.Diagnostics.CollectAsync(withHashes: false));
        run("erasure status", () => store.GetErasureStatusAsync());
        using ReplicatedObject<Bank> bank = store.OpenObject<Bank, BankJson>("bank");
        Call("execute", () => bank.ExecuteAsync(new Note("n")));
        Call("query", () => bank.QueryAsync(static state => state.Sum()));
        run("snapshot", () => bank.SnapshotAsync());
        First("follow object", bank.FollowAsync(static state => state.Sum()));
        CallTask("object's log", () => store.ReplicatedObjects.ReadLogAsync("bank")).Dispose();
        CallTask("object's state", () => store.ReplicatedObjects.ReadStateAsync("bank")).Dispose();
        Rejected("skip command", () => store.ReplicatedObjects.SkipCommandAsync("bank", "1"));
        KeyValueStore other = CallTask("open store", () => KeyValueStore.OpenAsync(new() { Storage = new MemoryDirectory() }));
        run("start store", () => other.StartAsync());
        run("erase", () => other.EraseAsync());
        run("force erasure", () => other.ForceErasureAsync());
        run("dismiss", () => other.DismissFormerMembersAsync([]));
        Call("raise alarm", () => other.Alarms.RaiseAsync(AlarmKind.NoSpace));
        run("disarm", () => other.Operations.DisarmAsync());
        run("prepare stop", () => other.PrepareStopAsync(TimeSpan.Zero));
        run("close store", () => Task.WhenAll(other.Completion, other.DisposeAsync().AsTask()));
    }

    public void OfNode()
    {
        RaftNodeOptions options = new() { Storage = new MemoryDirectory(), RequestTimeout = TimeSpan.FromMinutes(1) };
        RaftNode node = CallTask("start node", () => RaftNode.StartAsync(options, new EmptyMachine()));
        run("recovered", () => node.Recovered);
        run("node's leader", () => node.WaitForLeaderAsync());
        Call("propose", () => node.ProposeAsync(Bytes));
        Call("commit", () => node.CommitAsync(Bytes));
        Call("node's barrier", () => node.ReadBarrierAsync());
        run("node's leadership", () => node.WaitForLeadershipAsync());
        run("node's backup", () => node.BackupAsync(Stream.Null));
        run("node's leader change", () => node.WaitForLeaderChangeAsync(known: null));
        Rejected("node's transfer", () => node.TransferLeadershipAsync(Unknown));
        run("prepare node's stop", () => node.PrepareStopAsync(TimeSpan.Zero));
        run("stop node", () => Task.WhenAll(node.Stopped, node.DisposeAsync().AsTask()));
    }

    public void OfHost()
    {
        NodeHost host = CallTask("open host", () => NodeHost.OpenAsync(new() { Storage = new MemoryDirectory() }));
        RaftNode group = CallTask("start group", () => host.StartGroupAsync(new GroupId(1), [], new EmptyMachine()));
        run("group write", () => group.ProposeAsync(new byte[1]).AsTask());
        run("stop group", () => Task.WhenAll(group.Stopped, group.StopAsync(static () => default)));
        RaftNode joined = CallTask("join group", () => host.JoinGroupAsync(new GroupId(1), new EmptyMachine()));
        run("stop joined group", () => joined.DisposeAsync().AsTask());
        run("forget group", () => host.ForgetGroupAsync(new GroupId(1)));
        run("stop host", () => Task.WhenAll(host.Stopped, host.DisposeAsync().AsTask()));
    }

    public void OfLocalStore()
    {
        using TemporaryFolder folder = new();
        using LocalStore store = LocalStore.Open(folder.Path);
        LocalBatch batch = new();
        batch.Put(Bytes, Bytes);
        run("local commit", () => store.CommitAsync(batch));
        run("local conditional commit", () => store.TryCommitAsync(batch));
    }

    // A failure must cross the boundary like a result. The synchronous continuation keeps the thread that reports it.
    private void Rejected(string name, Func<Task> call) => run(name, () => call().ContinueWith(
        task => Assert.True(task.Exception is not null, $"'{name}' was not rejected."),
        CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default));

    private void Call(string name, Func<ValueTask> call) => run(name, () => call().AsTask());

    private T Call<T>(string name, Func<ValueTask<T>> call) => CallTask(name, () => call().AsTask());

    private T CallTask<T>(string name, Func<Task<T>> call)
    {
        Task<T>? task = null;
        run(name, () => task = call());
        return task!.Result;
    }

    private void First<T>(string name, IAsyncEnumerable<T> sequence, Action<T>? use = null)
    {
        IAsyncEnumerator<T> items = sequence.GetAsyncEnumerator();
        Call(name, items.MoveNextAsync);
        use?.Invoke(items.Current);
        Call($"end of {name}", items.DisposeAsync);
    }

    private sealed class EmptyMachine : InMemoryStateMachine
    {
        protected override ReadOnlyMemory<byte> Apply(ReadOnlySpan<byte> command) => default;

        protected override void Load(Stream source) => source.ReadByte();

        protected override void Save(Stream destination) => destination.WriteByte(0);
    }
}
