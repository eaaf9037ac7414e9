using System.Threading.Tasks.Sources;

namespace RaftKv;

/// <summary>
/// Identifies the continuation that <see cref="ValueTask.AsTask"/> registers, which only completes the task. It is found by calling that method on a
/// dummy source. If the runtime ever uses a new delegate each time, the continuation runs on the thread pool.
/// </summary>
internal static class AsTaskContinuationDetector
{
    /// <summary>For value tasks without a result.</summary>
    public static Action<object?>? AsTaskContinuation { get; } = CapturingTaskSource.CaptureAsTaskContinuation();

    private sealed class CapturingTaskSource : IValueTaskSource
    {
        private Action<object?>? _capturedContinuation;

        public static Action<object?>? CaptureAsTaskContinuation()
        {
            CapturingTaskSource capturingSource = new();
            _ = new ValueTask(capturingSource, 0).AsTask();
            return capturingSource._capturedContinuation;
        }

        public void GetResult(short token) =>
            throw new InvalidOperationException("GetResult was called on a placeholder ValueTask that never completes.");

        public ValueTaskSourceStatus GetStatus(short token) => ValueTaskSourceStatus.Pending;

        public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
            _capturedContinuation = continuation;
    }

    /// <summary>For value tasks with a result.</summary>
    internal sealed class CapturingResultTaskSource<T> : IValueTaskSource<T>
    {
        private Action<object?>? _capturedContinuation;

        private CapturingResultTaskSource()
        {
        }

        public static Action<object?>? AsTaskContinuation { get; } = CaptureAsTaskContinuation();

        public T GetResult(short token) =>
            throw new InvalidOperationException("GetResult was called on a placeholder ValueTask that never completes.");

        public ValueTaskSourceStatus GetStatus(short token) => ValueTaskSourceStatus.Pending;

        public void OnCompleted(Action<object?> continuation, object? state, short token, ValueTaskSourceOnCompletedFlags flags) =>
            _capturedContinuation = continuation;

        private static Action<object?>? CaptureAsTaskContinuation()
        {
            CapturingResultTaskSource<T> capturingSource = new();
            _ = new ValueTask<T>(capturingSource, 0).AsTask();
            return capturingSource._capturedContinuation;
        }
    }
}
