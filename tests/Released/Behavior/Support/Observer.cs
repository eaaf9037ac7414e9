using System.Collections.Concurrent;

namespace RaftKv.Released.Behavior;

/// <summary>Collects the lines of one run of a scenario.</summary>
internal sealed class Observer(string name, Access access, string etcdUrl)
{
    private readonly ConcurrentQueue<string> _lines = new();

    public string Name => name;

    public Access Access => access;

    public string EtcdUrl => etcdUrl;

    public IEnumerable<string> Lines => _lines;

    public void Note(string what, object? value) => _lines.Enqueue($"{name}/{what}: {Describe.Value(value)}");

    public void End(string outcome) => _lines.Enqueue($"{name}: {outcome}");

    /// <summary>Notes what a call returns or throws.</summary>
    public async Task CallAsync<T>(string what, Func<ValueTask<T>> call)
    {
        try
        {
            Note(what, await call());
        }
        catch (Exception failure)
        {
            Note(what, $"throws {Describe.Value(failure)}");
        }
    }

    /// <inheritdoc cref="CallAsync{T}"/>
    public Task CallAsync(string what, Func<ValueTask> call) => CallAsync(what, async () =>
    {
        await call();
        return "returns";
    });

    /// <inheritdoc cref="CallAsync{T}"/>
    public Task Call<T>(string what, Func<T> call) => CallAsync(what, () => ValueTask.FromResult(call()));
}
