using System.Text.Json.Serialization;
using RaftKv.Objects;

namespace RaftKv.Released;

/// <summary>The state of a replicated object with one migration. Stored data depends on its shape and on the names of its commands.</summary>
internal sealed class Stock : IVersionedState
{
    public int Items { get; set; } = 10;

    public int Version { get; set; }

    public int LatestVersion => 1;

    /// <summary>Opens the object and waits for its migration.</summary>
    public static async Task<ReplicatedObject<Stock>> OpenAsync(KeyValueStore store, string name)
    {
        ReplicatedObject<Stock> stock = store.OpenObject<Stock, StockJson>(name);
        using CancellationTokenSource deadline = new(TimeSpan.FromMinutes(1));
        using PeriodicTimer timer = new(TimeSpan.FromMilliseconds(20), TimeProvider.System);
        while (await stock.QueryAsync(state => state.Version) == 0)
            await timer.WaitForNextTickAsync(deadline.Token);
        return stock;
    }

    /// <summary>Sends a command that must fail, and returns its message.</summary>
    public static async Task<string> FailAsync(ReplicatedObject<Stock> stock, ICommand<Stock> command)
    {
        try
        {
            await stock.ExecuteAsync(command);
        }
        catch (InvalidOperationException refused)
        {
            return refused.Message;
        }

        throw new InvalidDataException($"{command} was accepted.");
    }

    public static string Describe(Stock stock) => $"{stock.Items} items, version {stock.Version}";

    public void MigrateTo(int version) => Items *= 12;
}

internal sealed record Sell(int Count) : IValidatedCommand<Stock>
{
    public void Validate(Stock state)
    {
        if (state.Items < Count)
            throw new InvalidOperationException($"Only {state.Items} items are left.");
    }

    public void Apply(Stock state) => state.Items -= Count;
}

/// <summary>Fails only in the process that set <see cref="IsBroken"/>. Elsewhere, only its failure record keeps it from taking effect.</summary>
internal sealed record Clear : ICommand<Stock>
{
    public static bool IsBroken { get; set; }

    public void Apply(Stock state)
    {
        state.Items = 0;
        if (IsBroken)
            throw new InvalidOperationException("This build cannot clear the stock.");
    }
}

[JsonSerializable(typeof(Stock))]
[JsonSerializable(typeof(Sell))]
[JsonSerializable(typeof(Clear))]
internal sealed partial class StockJson : JsonSerializerContext;
