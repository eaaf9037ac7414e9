using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.Running;

/// <summary>Begins to open a store before any service of the application starts, and closes it when all have stopped.</summary>
internal sealed class StoreService(
    KeyValueStore store, RaftKvOptions options, IHostApplicationLifetime? lifetime, IOptions<HostOptions> host, ILogger logger)
    : BackgroundService, IHostedLifecycleService
{
    private static readonly TimeSpan Pause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan StartTimeMax = TimeSpan.FromSeconds(10);

    private Task? _opening;

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        Begin();
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    /// <remarks>Not every host knows the steps before and after.</remarks>
    public override Task StartAsync(CancellationToken cancellationToken)
    {
        Begin();
        return base.StartAsync(cancellationToken);
    }

    public Task StartedAsync(CancellationToken cancellationToken)
    {
        // Callbacks run one after the other, the newest first. Registering late puts this one before those that block.
        lifetime?.ApplicationStopping.Register(PrepareStop);
        return Task.CompletedTask;
    }

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        PrepareStop();
        // The caller of StopAsync may allow less time than ShutdownTimeout.
        cancellationToken.Register(store.EndGrace);
        return Task.CompletedTask;
    }

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await base.StopAsync(cancellationToken).ConfigureAwait(false);
        if (lifetime is null)
            await store.DisposeAsync().ConfigureAwait(false);
    }

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // What it throws ends the application, or not: the host's BackgroundServiceExceptionBehavior says so.
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        try
        {
            await _opening!.WaitAsync(stoppingToken).ConfigureAwait(false);
            await store.Completion.WaitAsync(stoppingToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The application stops.
        }
        catch (Exception failure) when (host.Value.BackgroundServiceExceptionBehavior == BackgroundServiceExceptionBehavior.StopHost)
        {
            // The host ends as if all had gone well, and whoever watches the process would not start it again.
            if (Environment.ExitCode == 0)
                Environment.ExitCode = 1;
            if (lifetime is null)
                throw;
            // A start that is cancelled throws out of Main. But the start may also wait for the store, and never end.
            using (CancellationTokenSource either = CancellationTokenSource.CreateLinkedTokenSource(lifetime.ApplicationStarted, stoppingToken))
                await Task.Delay(StartTimeMax, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (failure is not RaftKvException || !_opening!.IsFaulted)
                throw;
            // The log has the reason, which the host would repeat twice with a stack trace.
            lifetime.StopApplication();
        }
    }

    // The web server drains its requests first, which may take until the process is killed. The handover runs meanwhile.
    private void PrepareStop() => _ = store.PrepareStopAsync(host.Value.ShutdownTimeout);

    private void Begin()
    {
        if (_opening is not null)
            return;
        if (options.InMemory)
            HostingLog.InMemory(logger, options.Section);
        _opening = OpenAsync();
        // Services may stop at the same time, in their last step too; only this comes after all of them. The store bounds the wait.
        lifetime?.ApplicationStopped.Register(() => store.DisposeAsync().AsTask().GetAwaiter().GetResult());
    }

    private async Task OpenAsync()
    {
        for (string? told = null; !store.Completion.IsCompleted;)
        {
            try
            {
                await store.StartAsync().ConfigureAwait(false);
                HostingLog.Opened(logger, store.Status.NodeId, store.Status.Revision);
                return;
            }
            catch (RaftKvException closed) when (closed.Error == RaftKvError.Stopped)
            {
                // The application has stopped meanwhile.
                return;
            }
            catch (RaftKvException failure) when (options.KeepsTrying)
            {
                if (failure.Message != told)
                    HostingLog.TriesAgain(logger, failure.Message);
                told = failure.Message;
                await Task.WhenAny(Task.Delay(Pause, options.TimeProvider), store.Completion).ConfigureAwait(false);
            }
            catch (RaftKvException failure)
            {
                HostingLog.NotOpened(logger, failure.Message);
                throw;
            }
        }
    }
}
