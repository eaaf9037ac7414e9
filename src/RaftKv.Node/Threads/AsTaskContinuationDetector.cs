using System.Threading.Tasks.Sources;

namespace RaftKv;

/// <summary>
/// Identifies the continuation that <see cref="ValueTask.AsTask"/> registers, which only completes the task. It is found by calling that method on a
/// dummy source. If the runtime ever uses a new delegate each time, the continuation is treated as application code.
/// </summary>
internal static class AsTaskContinuationDetector
{
    /// <summary>For value tasks without a result.</summary>
    public static Action<object?>? Continuation { get; } = CapturingTaskSource.Capture();

    private sealed class CapturingTaskSource : IValueTaskSource
    {
        private Action<object?>? _captured;

        public static Action<object?>? Capture()
        {
            CapturingTaskSource probe = new();
            _ = new ValueTask(probe, 0).AsTask();
            return probe._captured;
        }

        public void GetResult(short token) =>
            throw new InvalidOperationException("GetResult was called on a placeholder ValueTask that never completes.");

        public ValueTaskSourceStatus GetStatus(short token) => ValueTaskSourceStatus.Pending;

        public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
            _captured = continuation;
    }

    /// <summary>For value tasks with a result.</summary>
    internal sealed class ForResult<T> : IValueTaskSource<T>
    {
        private Action<object?>? _captured;

        private ForResult()
        {
        }

        public static Action<object?>? Continuation { get; } = Capture();

        public T GetResult(short token) =>
            throw new InvalidOperationException("GetResult was called on a placeholder ValueTask that never completes.");

        public ValueTaskSourceStatus GetStatus(short token) => ValueTaskSourceStatus.Pending;

        public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
            _captured = continuation;

        private static Action<object?>? Capture()
        {
            ForResult<T> probe = new();
            _ = new ValueTask<T>(probe, 0).AsTask();
            return probe._captured;
        }
    }
}
