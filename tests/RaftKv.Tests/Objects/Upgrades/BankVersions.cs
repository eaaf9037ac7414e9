using System.Text.Json.Serialization;
using RaftKv.Objects;

namespace RaftKv.Tests.Objects.Upgrades;

// Three builds of one bank. The second adds a property and a command and fixes a bug; the third migrates its amounts to cents.
internal class Bank1
{
    public const long Total = 1000;

    public Dictionary<string, long> Accounts { get; set; } = new() { ["reserve"] = Total };

    public List<string> Notes { get; set; } = [];

    public virtual long Unit() => 1;

    public virtual void Move(string to, long amount)
    {
        Accounts["reserve"] -= amount * Unit();
        Accounts[to] = Accounts.GetValueOrDefault(to) + (amount * Unit());
    }
}

internal class Bank2 : Bank1
{
    public int Payments { get; set; }

    public List<string> Flags { get; init; } = [];

    public override void Move(string to, long amount)
    {
        base.Move(to, amount);
        Payments++;
    }
}

internal sealed class Bank3 : Bank2, IVersionedState
{
    public int Version { get; set; }

    int IVersionedState.LatestVersion => 1;

    public override long Unit() => Version == 0 ? 1 : 100;

    public void MigrateTo(int version) => Accounts = Accounts.ToDictionary(static account => account.Key, static account => account.Value * 100);
}

/// <summary>A negative amount throws half way in every build, and zero does so in the first. The result is the index of the note.</summary>
internal sealed record Pay(string Id, string To, long Amount) : ICommand<Bank1, int>, ICommand<Bank2, int>, ICommand<Bank3, int>
{
    public int Apply(Bank1 state)
    {
        state.Notes.Add(Id);
        ArgumentOutOfRangeException.ThrowIfLessThan(Amount, state is Bank2 ? 0 : 1);
        state.Move(To, Amount);
        return state.Notes.Count - 1;
    }

    int ICommand<Bank2, int>.Apply(Bank2 state) => Apply(state);

    int ICommand<Bank3, int>.Apply(Bank3 state) => Apply(state);
}

internal sealed record Flag(string Id) : ICommand<Bank2>, ICommand<Bank3>
{
    public void Apply(Bank2 state) => state.Flags.Add(Id);

    void ICommand<Bank3>.Apply(Bank3 state) => Apply(state);
}

[JsonSerializable(typeof(Bank1)), JsonSerializable(typeof(Pay))]
internal sealed partial class Bank1Json : JsonSerializerContext;

[JsonSerializable(typeof(Bank2)), JsonSerializable(typeof(Pay)), JsonSerializable(typeof(Flag))]
internal sealed partial class Bank2Json : JsonSerializerContext;

[JsonSerializable(typeof(Bank3)), JsonSerializable(typeof(Pay)), JsonSerializable(typeof(Flag))]
internal sealed partial class Bank3Json : JsonSerializerContext;

/// <summary>A replica of any of the three builds.</summary>
internal abstract class BankReplica : IDisposable
{
    public abstract RaftKvException? Fault { get; }

    public abstract string? Warning { get; }

    public static BankReplica Open(KeyValueStore store, int build, string name = "bank") => build switch
    {
        1 => new Of<Bank1>(store.OpenObject<Bank1, Bank1Json>(name)),
        2 => new Of<Bank2>(store.OpenObject<Bank2, Bank2Json>(name)),
        _ => new Of<Bank3>(store.OpenObject<Bank3, Bank3Json>(name)),
    };

    public abstract ValueTask<int> PayAsync(Pay command);

    public abstract ValueTask FlagAsync(Flag command);

    public abstract ValueTask<T> QueryAsync<T>(Func<Bank1, T> query, bool serializable = false);

    public abstract Task SnapshotAsync();

    public abstract void Dispose();

    private sealed class Of<TState>(ReplicatedObject<TState> bank) : BankReplica
        where TState : Bank1, new()
    {
        public override RaftKvException? Fault => bank.Fault;

        public override string? Warning => bank.Warning;

        public override ValueTask<int> PayAsync(Pay command) => bank.ExecuteAsync((ICommand<TState, int>)(object)command);

        public override ValueTask FlagAsync(Flag command) => bank.ExecuteAsync((ICommand<TState>)(object)command);

        public override ValueTask<T> QueryAsync<T>(Func<Bank1, T> query, bool serializable = false) => bank.QueryAsync(query, serializable);

        public override Task SnapshotAsync() => bank.SnapshotAsync();

        public override void Dispose() => bank.Dispose();
    }
}
