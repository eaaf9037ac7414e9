using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;

namespace RaftKv.Hosting.Jobs;

/// <summary>One call of a job's code, and its span. The call has its own pool thread, so that code that blocks can be abandoned too.</summary>
[SuppressMessage("Design", "CA1001", Justification = "A source without a timer holds nothing, and an abandoned call still uses its token.")]
internal sealed class JobAttempt(string jobName, JobRun run)
{
    private readonly CancellationTokenSource _cancellation = new();
    private readonly TaskCompletionSource<Exception?> _completion = new();
    private Activity? _span;

    public JobRun Run => run;

    public bool IsCanceled => _cancellation.IsCancellationRequested;

    /// <summary>Completes when the job's code has ended, with its exception or null.</summary>
    public Task<Exception?> Completion => _completion.Task;

    public void Start(Func<JobRun, CancellationToken, Task> runJob, Scheduler scheduler)
    {
        Activity? previousActivity = Activity.Current;
        Activity.Current = null;
        _span = NodeRequestTracer.Source.StartActivity($"job {jobName}")?.SetTag("raftkv.job.name", jobName)
            .SetTag("raftkv.job.due_time", JobKeys.FormatTime(run.DueTime)).SetTag("raftkv.job.fencing_token", run.FencingToken);
        ExecutionContext? context = ExecutionContext.Capture();
        Activity.Current = previousActivity;
        scheduler.Post(() => _ = InvokeJobAsync(runJob, context));
    }

    /// <summary>Cancels the token immediately. Its callbacks run on the thread pool.</summary>
    public void Cancel() => _ = _cancellation.CancelAsync();

    public void RecordFailure(Exception failure) =>
        _span?.SetStatus(ActivityStatusCode.Error, failure.Message).SetTag("error.type", failure.GetType().FullName);

    public void End()
    {
        run.SealCompletionWrites();
        _span?.Dispose();
    }

    private async Task InvokeJobAsync(Func<JobRun, CancellationToken, Task> runJob, ExecutionContext? context)
    {
        if (context is not null)
            ExecutionContext.Restore(context);
        Exception? failure = null;
        try
        {
            _cancellation.Token.ThrowIfCancellationRequested();
            await runJob(run, _cancellation.Token).ConfigureAwait(false);
        }
        catch (Exception thrown)
        {
            failure = thrown;
        }
        _completion.SetResult(failure);
    }
}
