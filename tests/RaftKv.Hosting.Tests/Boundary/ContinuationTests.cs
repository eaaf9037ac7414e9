using System.Collections.Concurrent;
using RaftKv.Client;

namespace RaftKv.Hosting.Tests.Boundary;

/// <summary>Source: docs/guarantees.md, "Your code". The store has a real disk, so that few calls complete at once.</summary>
public sealed class ContinuationTests
{
    private readonly ConcurrentQueue<string> _violations = new();

    public static MatrixTheoryData<string, bool> Cases => new(["embedded", "decorated", "client", "prefixed", "prefixed decorator"], [false, true]);

    [Theory]
    [MemberData(nameof(Cases))]
    public async Task Every_call_completes_under_a_blocked_context_and_with_a_continuation_that_blocks_on_the_store(string kind, bool hasContext)
    {
        using TemporaryFolder folder = new();
        await using KeyValueStore member = await KeyValueStore.OpenAsync(
            new() { DataDirectory = folder.Path, RequestTimeout = Until.WaitLimit }, TestContext.Current.CancellationToken);
        await using EtcdPort? port = kind == "client" ? await EtcdPort.OpenAsync(member) : null;
        await using RaftKvClient? client =
            port is null ? null : new(new RaftKvClientOptions { EndPoints = port.Url, RequestTimeout = Until.WaitLimit });
        IKeyValueStore store = (IKeyValueStore?)client ?? member;
        if (kind is "decorated" or "prefixed decorator")
            store = new PassThrough(member) { Before = (call, _) => CheckThread($"the decorator's {call}") };
        if (kind is "prefixed" or "prefixed decorator")
            store = store.WithPrefix("tenants/7/");
        PublicCalls calls = new(hasContext ? RunUnderBlockedContext : (name, call) => RunWithBlockingContinuation(store, name, call));

        await Task.Factory.StartNew(MakeCalls, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        Assert.True(_violations.IsEmpty, string.Join('\n', _violations.Distinct()));

        void MakeCalls()
        {
            calls.OfKeysAndLeases(store);
            calls.OfViews(store);
            calls.OfPrimitives(store);
            calls.OfQueues(store);
            calls.OfIntegrations(store);
            if (port is not null)
                calls.OfClient(port.Url);
            if (store != member)
                return;
            calls.OfMember(member);
            calls.OfNode();
            calls.OfHost();
            calls.OfLocalStore();
        }
    }

    private static void Wait(string name, Task task) => Assert.True(task.Wait(Until.WaitLimit), $"'{name}' hangs.");

    private void RunUnderBlockedContext(string name, Func<Task> call)
    {
        SynchronizationContext.SetSynchronizationContext(new BlockedContext(() => _violations.Enqueue($"'{name}' needs the caller's context")));
        Wait(name, call());
        SynchronizationContext.SetSynchronizationContext(null);
    }

    private void RunWithBlockingContinuation(IKeyValueStore store, string name, Func<Task> call) => Wait(name, call().ContinueWith(
        task =>
        {
            task.GetAwaiter().GetResult();
            if (!CheckThread($"the continuation of '{name}'"))
                return;
            Wait(name, store.PutAsync("again", name).AsTask());
            Assert.Equal(name, store.GetAsync("again").AsTask().Result!.ValueText);
        },
        CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default));

    private bool CheckThread(string code)
    {
        string thread = Thread.CurrentThread.Name ?? "";
        bool mayBlock =
            !thread.StartsWith("RaftKv", StringComparison.Ordinal) || thread is "RaftKv continuation" or "RaftKv decorator" or "RaftKv renewal";
        if (!mayBlock)
            _violations.Enqueue($"{code} runs on '{thread}'");
        return mayBlock;
    }

    // A UI thread that waits for a task would never run the callback. This context reports it instead, so that one run finds all such calls.
    private sealed class BlockedContext(Action onPost) : SynchronizationContext
    {
        public override void Post(SendOrPostCallback d, object? state)
        {
            onPost();
            base.Post(d, state);
        }
    }
}
