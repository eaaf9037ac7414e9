using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace RaftKv.Hosting.Running;

/// <summary>Starts opening a member before the application's other services start, and closes it after all of them have stopped.</summary>
internal sealed class MemberLifetimeService(
    IHostedMember member, RaftKvOptions options, IHostApplicationLifetime? lifetime, IOptions<HostOptions> hostOptions, ILogger logger)
    : BackgroundService, IHostedLifecycleService
{
    private static readonly TimeSpan StartupWaitMax = TimeSpan.FromSeconds(10);

    private Task? _openTask;

    public static MemberLifetimeService Create(IServiceProvider provider, IHostedMember member, RaftKvOptions options, ILogger logger) => new(
        member, options, provider.GetService<IHostApplicationLifetime>(), provider.GetRequiredService<IOptions<HostOptions>>(), logger);

    private bool StopsHostOnFailure => hostOptions.Value.BackgroundServiceExceptionBehavior == BackgroundServiceExceptionBehavior.StopHost;

    /// <inheritdoc/>
    /// <remarks>Throws the refusals that the settings and the directory decide. It waits neither for the log nor for other members.</remarks>
    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        StartOpening();
        if (options is not { KeepsTrying: false, NewStoreChecks.DirectoryAccepted.Task: var accepted } || !StopsHostOnFailure)
            return;
        await Task.WhenAny(accepted, _openTask).WaitAsync(cancellationToken).ConfigureAwait(false);
        if (!accepted.IsCompleted)
            await _openTask.ConfigureAwait(false);
    }

    /// <inheritdoc/>
    /// <remarks>Also starts opening the member, because not every host calls the methods of <see cref="IHostedLifecycleService"/>.</remarks>
    public override Task StartAsync(CancellationToken cancellationToken)
    {
        StartOpening();
        return base.StartAsync(cancellationToken);
    }

    public Task StartedAsync(CancellationToken cancellationToken)
    {
        // Callbacks run sequentially, newest first. Registering late makes this one run before any that block.
        lifetime?.ApplicationStopping.Register(StartLeadershipHandover);
        return Task.CompletedTask;
    }

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        StartLeadershipHandover();
        // The caller of StopAsync may allow less time than ShutdownTimeout.
        cancellationToken.Register(member.EndShutdownGracePeriod);
        return Task.CompletedTask;
    }

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await base.StopAsync(cancellationToken).ConfigureAwait(false);
        if (lifetime is null)
            await member.CloseAsync().ToApplication().ConfigureAwait(false);
    }

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // The host's BackgroundServiceExceptionBehavior decides whether an exception from this method stops the application.
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        try
        {
            await _openTask!.WaitAsync(stoppingToken).ConfigureAwait(false);
            await member.Completion.WaitAsync(stoppingToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The application is stopping.
        }
        catch (Exception) when (StopsHostOnFailure)
        {
            // Set a nonzero exit code, because a process supervisor would not restart a process that exits with 0.
            if (Environment.ExitCode == 0)
                Environment.ExitCode = 1;
            if (lifetime is null)
                throw;
            // Let startup finish first, because Run would otherwise throw the cancellation instead of its cause. The wait is bounded, because startup
            // may itself be waiting for the member.
            using (CancellationTokenSource linkedSource = CancellationTokenSource.CreateLinkedTokenSource(lifetime.ApplicationStarted, stoppingToken))
                await Task.Delay(StartupWaitMax, TimeProvider.System, linkedSource.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw;
        }
    }

    // Starts the leadership handover early, because the web server drains its requests first, which may last until the process is killed.
    private void StartLeadershipHandover() => _ = member.PrepareStopAsync(hostOptions.Value.ShutdownTimeout);

    [MemberNotNull(nameof(_openTask))]
    private void StartOpening()
    {
        if (_openTask is not null)
            return;
        if (options.InMemory && !DocumentGenerationDetector.IsGenerating)
            HostingLog.InMemory(logger, options.SectionPath);
        _openTask = OpenAsync();
        // Close the member at ApplicationStopped, the only event after all services have stopped. Services may stop concurrently, even in
        // StoppedAsync. The member's stop timeout bounds the wait.
        lifetime?.ApplicationStopped.Register(() => member.CloseAsync().GetAwaiter().GetResult());
    }

    private async Task OpenAsync()
    {
        RetryBackoff backoff = new(options.TimeProvider);
        for (string? loggedMessage = null; !member.Completion.IsCompleted;)
        {
            try
            {
                await member.OpenAsync().ConfigureAwait(false);
                if (options.MissingSettingsWarning is { } missingSettings)
                    HostingLog.SettingsMissing(logger, missingSettings);
                member.LogOpened(logger);
                return;
            }
            catch (RaftKvException stoppedError) when (stoppedError.Error == RaftKvError.Stopped)
            {
                // The application has stopped meanwhile.
                return;
            }
            catch (RaftKvException failure) when (options.KeepsTrying)
            {
                if (failure.Message != loggedMessage)
                    member.LogRetry(logger, failure);
                loggedMessage = failure.Message;
                await Task.WhenAny(member.Completion, backoff.DelayAsync(CancellationToken.None)).ConfigureAwait(false);
            }
            catch (RaftKvException failure)
            {
                string advice = failure.Error is RaftKvError.DirectoryLocked or RaftKvError.AddressUnavailable
                    ? $" If the previous process is still stopping, as under IIS, set {options.SectionPath}:KeepsTrying to true to wait for it."
                    : "";
                member.LogNotOpened(logger, failure, advice);
                throw;
            }
        }
    }
}
