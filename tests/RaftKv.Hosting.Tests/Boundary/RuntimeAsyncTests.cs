using System.Reflection;
using System.Runtime.CompilerServices;

namespace RaftKv.Hosting.Tests.Boundary;

/// <summary>
/// Source: docs/guarantees.md, "Your code". With runtime async, the runtime instead of the task's awaiter decides where an application continues.
/// </summary>
public sealed class RuntimeAsyncTests
{
    [Theory]
    [InlineData("ValueTask")]
    [InlineData("ValueTask without context")]
    [InlineData("stored ValueTask")]
    [InlineData("Task")]
    [InlineData("Task without context")]
    public async Task An_application_with_runtime_async_continues_on_the_thread_pool(string awaited)
    {
        Func<KeyValueStore, string, Task<bool>> application = ContinuesOnPoolAsync;
        Assert.True(application.Method.MethodImplementationFlags.HasFlag(MethodImplAttributes.Async), "The compiler has built a state machine.");
        using TemporaryFolder folder = new();
        await using KeyValueStore store = await KeyValueStore.OpenAsync(
            new() { DataDirectory = folder.Path, RequestTimeout = Until.WaitLimit }, TestContext.Current.CancellationToken);

        // A call can complete just while its continuation is being registered, and then continues on the pool in any case.
        for (int round = 0; round < 5; round++)
        {
            Task<bool> continuesOnPool = Task.Factory.StartNew(
                () => application(store, awaited), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).Unwrap();
            Assert.True(await continuesOnPool.WaitAsync(Until.WaitLimit));
        }
    }

    // It starts on a thread of its own, and repeats the call until one has not completed at once.
    [RuntimeAsyncMethodGeneration(true)]
    private static async Task<bool> ContinuesOnPoolAsync(KeyValueStore store, string awaited)
    {
        Thread firstThread = Thread.CurrentThread;
        while (Thread.CurrentThread == firstThread)
        {
            switch (awaited)
            {
                case "ValueTask":
                    await store.PutAsync("key", "value");
                    break;
                case "ValueTask without context":
                    await store.PutAsync("key", "value").ConfigureAwait(false);
                    break;
                case "stored ValueTask":
                    ValueTask<PutResult> put = store.PutAsync("key", "value");
                    await put;
                    break;
                case "Task":
                    await store.PutAsync("key", "value").AsTask();
                    break;
                default:
                    await store.PutAsync("key", "value").AsTask().ConfigureAwait(false);
                    break;
            }
        }
        return Thread.CurrentThread.IsThreadPoolThread;
    }
}
