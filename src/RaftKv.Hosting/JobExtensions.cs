using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using RaftKv.Hosting.Health;
using RaftKv.Hosting.Jobs;
using RaftKv.Hosting.Running;

namespace RaftKv.Hosting;

/// <summary>Adds scheduled jobs to a store or a client. Of all replicas that add a job, one completes each due time.</summary>
/// <remarks>
/// A job's progress is stored under its name, so it survives deployments and renamed classes. Time comes from the registered
/// <see cref="TimeProvider"/>. If the application has health checks, each job adds the check <c>raftkv-job-NAME</c> with the tag <c>jobs</c>.
/// </remarks>
public static class JobExtensions
{
    /// <summary>Adds a job that is due at the times of a cron expression.</summary>
    /// <typeparam name="TJob">The job.</typeparam>
    /// <param name="builder">The store.</param>
    /// <param name="name">The job's name, the same on all replicas: up to 64 ASCII letters, digits, hyphens, underscores and dots.</param>
    /// <param name="cron">Five fields, such as <c>0 2 * * *</c> for 02:00 every day, or six that begin with the second.</param>
    /// <param name="timeZone">The expression's time zone, such as <c>Europe/Berlin</c> or <c>UTC</c>.</param>
    /// <param name="missed">What to do if several due times have passed.</param>
    /// <exception cref="ArgumentException">The name is invalid or in use, the expression is invalid, or the time zone is unknown.</exception>
    public static RaftKvBuilder AddJob<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TJob>(
        this RaftKvBuilder builder, string name, string cron, string timeZone, MissedRuns missed = MissedRuns.RunOnce)
        where TJob : class, IScheduledJob => builder.AddJob<TJob>(name, cron, timeZone, new JobOptions { Missed = missed });

    /// <inheritdoc cref="AddJob{TJob}(RaftKvBuilder, string, string, string, MissedRuns)"/>
    /// <param name="builder">The store.</param>
    /// <param name="name">The job's name, the same on all replicas.</param>
    /// <param name="cron">Five fields, or six that begin with the second.</param>
    /// <param name="timeZone">The expression's time zone.</param>
    /// <param name="options">The timeout, and what to do if several due times have passed.</param>
    public static RaftKvBuilder AddJob<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TJob>(
        this RaftKvBuilder builder, string name, string cron, string timeZone, JobOptions? options)
        where TJob : class, IScheduledJob
    {
        ArgumentNullException.ThrowIfNull(cron);
        ArgumentNullException.ThrowIfNull(timeZone);
        return RegisterJob<TJob>(builder, name, new ScheduleDefinition { Cron = cron, TimeZone = timeZone }, options);
    }

    /// <summary>Adds a job that is due at a fixed interval.</summary>
    /// <typeparam name="TJob">The job.</typeparam>
    /// <param name="builder">The store.</param>
    /// <param name="name">The job's name, the same on all replicas: up to 64 ASCII letters, digits, hyphens, underscores and dots.</param>
    /// <param name="interval">100 ms to ten years. Due times are its multiples since 1970 in UTC, so an hourly job is due on the hour.</param>
    /// <param name="missed">What to do if several due times have passed.</param>
    /// <exception cref="ArgumentException">The name is invalid or in use, or the interval is out of range.</exception>
    public static RaftKvBuilder AddJob<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TJob>(
        this RaftKvBuilder builder, string name, TimeSpan interval, MissedRuns missed = MissedRuns.RunOnce)
        where TJob : class, IScheduledJob => builder.AddJob<TJob>(name, interval, new JobOptions { Missed = missed });

    /// <inheritdoc cref="AddJob{TJob}(RaftKvBuilder, string, TimeSpan, MissedRuns)"/>
    /// <param name="builder">The store.</param>
    /// <param name="name">The job's name, the same on all replicas.</param>
    /// <param name="interval">100 ms to ten years.</param>
    /// <param name="options">The timeout, and what to do if several due times have passed.</param>
    public static RaftKvBuilder AddJob<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TJob>(
        this RaftKvBuilder builder, string name, TimeSpan interval, JobOptions? options)
        where TJob : class, IScheduledJob => RegisterJob<TJob>(builder, name, new ScheduleDefinition { Interval = interval }, options);

    private static RaftKvBuilder RegisterJob<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TJob>(
        RaftKvBuilder builder, string name, ScheduleDefinition scheduleDefinition, JobOptions? options)
        where TJob : class, IScheduledJob
    {
        ArgumentNullException.ThrowIfNull(builder);
        JobDefinition job = CreateDefinition(name, scheduleDefinition, options?.Missed ?? MissedRuns.RunOnce, options?.Timeout);
        string healthCheckName = builder.Key is null ? $"raftkv-job-{name}" : $"raftkv-{builder.Key}-job-{name}";
        IServiceCollection services = builder.Services;
        if (services.Any(service => service.ServiceType == typeof(JobScheduler) && service.ServiceKey as string == healthCheckName))
            throw new ArgumentException($"The application already has a job named '{name}'. Give each job a unique name.", nameof(name));
        services.AddLogging().TryAddScoped<TJob>();
        services.AddKeyedSingleton(
            healthCheckName,
            (provider, _) => new JobScheduler(
                builder.GetStoreOrClient(provider), job with { Keys = new JobKeys(name, WorkPrefix.Of(provider, builder.Key).Jobs) },
                $"{Environment.MachineName}/{Environment.ProcessId}",
                (run, cancellationToken) => RunInScopeAsync<TJob>(provider, run, cancellationToken),
                provider.GetService<TimeProvider>() ?? TimeProvider.System, new GuardedLogger<IScheduledJob>(provider)));
        services.AddSingleton<IHostedService>(provider => new JobHostedService(GetScheduler(provider), BackgroundWorkGate.Of(provider, builder.Key)));
        services.Configure<HealthCheckServiceOptions>(checks => checks.Registrations.Add(new HealthCheckRegistration(
            healthCheckName, provider => new JobHealthCheck(GetScheduler(provider), BackgroundWorkGate.Of(provider, builder.Key).IsSuspended),
            HealthStatus.Degraded, ["jobs"])));
        return builder;

        JobScheduler GetScheduler(IServiceProvider provider) => provider.GetRequiredKeyedService<JobScheduler>(healthCheckName);
    }

    private static JobDefinition CreateDefinition(string name, ScheduleDefinition scheduleDefinition, MissedRuns missed, TimeSpan? timeout)
    {
        WorkName.Validate(name, "job");
        if (!Enum.IsDefined(missed))
            throw new ArgumentOutOfRangeException(
                nameof(missed), missed, $"The job '{name}' has an invalid setting for missed runs. Use MissedRuns.RunOnce or MissedRuns.RunAll.");
        if (timeout < TimeSpan.FromMilliseconds(1) || timeout > TimeSpan.FromDays(30))
            throw new ArgumentException($"The job '{name}' has an invalid timeout of {timeout:c}. Use 1 ms to 30 days, or null for no limit.");
        // Only a registration is refused for two readings. A schedule that an earlier release stored stays in effect during a deployment.
        return JobSchedule.TryCreate(scheduleDefinition, out JobSchedule? schedule, out string? error)
            && (error = new CronSyntaxAnalyzer(scheduleDefinition.Cron ?? "").DescribeTwoReadings()) is null
            ? new JobDefinition(name, schedule, missed, timeout)
            : throw new ArgumentException($"The job '{name}' has an invalid schedule. {error}");
    }

    private static async Task RunInScopeAsync<TJob>(IServiceProvider provider, JobRun run, CancellationToken cancellationToken)
        where TJob : IScheduledJob
    {
        AsyncServiceScope scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
            await scope.ServiceProvider.GetRequiredService<TJob>().RunAsync(run, cancellationToken).ConfigureAwait(false);
    }
}
