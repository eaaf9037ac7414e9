using System.Collections.Concurrent;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Primitives;
using RaftKv.Hosting.Tests.Queues;

namespace RaftKv.Hosting.Tests.Ambient;

/// <summary>Hosted work sees the context in which the application started, and neither a writer's nor what an earlier call has set.</summary>
public sealed class HostedContextTests : IDisposable
{
    private const string Starter = "starter";

    private readonly TemporaryFolder _folder = new();
    private readonly ContextRecorder _recorder = new();

    public void Dispose() => _folder.Dispose();

    [Long]
    [Theory]
    [InlineData("queue handler", 3)]
    [InlineData("completion function", 9)]
    [InlineData("job", 2)]
    [InlineData("leader service", 2)]
    [InlineData("leader job", 2)]
    public async Task Each_run_sees_only_the_context_of_the_start(string kind, int calls)
    {
        ContextRecorder.User.Value = Starter;
        await using TestHost host = await HostedCallbacks.StartAsync(_folder, kind, _ => Task.FromResult(_recorder.Observe(Starter)));

        ContextRecorder.User.Value = "writer";
        await QueueReplicas.EnqueueAsync(host.Store, Enumerable.Repeat(kind == "completion function" ? 2 : 0, 3));

        await Until.True(() => _recorder.Calls.Count >= calls, "the work has run repeatedly");
        _recorder.AssertExpectedContexts();
    }

    [Long]
    [Theory]
    [InlineData("listener")]
    [InlineData("validator")]
    public async Task Each_callback_of_live_settings_sees_only_the_context_of_the_start(string kind)
    {
        ContextRecorder.User.Value = Starter;
        ConcurrentQueue<int> validatedSizes = new();
        await using TestHost host = await TestHost.StartAsync(_folder, builder =>
        {
            builder.AddRaftKv().AddLiveConfiguration(builder.Configuration);
            if (kind == "validator")
            {
                builder.Services.AddOptions<Limits>().Bind(builder.Configuration.GetSection("Limits")).Validate(limits =>
                {
                    _recorder.Observe(Starter);
                    validatedSizes.Enqueue(limits.Size);
                    return true;
                });
            }
        });
        IConfiguration configuration = host.Services.GetRequiredService<IConfiguration>();
        int calls = 0;
        using IDisposable listener = ChangeToken.OnChange(configuration.GetReloadToken, () =>
        {
            _recorder.Observe(Starter);
            // After a failure, the same update calls the listener again.
            ArgumentOutOfRangeException.ThrowIfEqual(++calls, 1);
        });

        ContextRecorder.User.Value = "writer";
        foreach (int size in new[] { 1, 2, 3 })
        {
            await host.Store.PutAsync("settings/Limits/Size", $"{size}");
            await Until.True(() => configuration["Limits:Size"] == $"{size}", "the setting applies");
            if (kind == "validator")
                Assert.Contains(size, validatedSizes);
        }

        _recorder.AssertExpectedContexts();
    }

    private sealed class Limits
    {
        public int Size { get; set; }
    }
}
