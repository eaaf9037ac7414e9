using System.Diagnostics;
using System.Text.Json.Serialization;
using RaftKv.Objects;

namespace RaftKv.Tests.Objects;

internal sealed class Bank
{
    public const long Total = 1_000_000;

    public Dictionary<string, long> Accounts { get; set; } = new() { ["reserve"] = Total };

    public List<string> Notes { get; set; } = [];

    public double Rate { get; set; }

    public long Sum() => Accounts.Values.Sum();
}

/// <summary>Returns the receiver's balance. Without a receiver it throws when half of it is done.</summary>
internal sealed record Transfer(string From, string? To, long Amount) : ICommand<Bank, long>
{
    public long Apply(Bank state)
    {
        state.Accounts[From] -= Amount;
        return state.Accounts[To!] = state.Accounts.GetValueOrDefault(To!) + Amount;
    }
}

internal sealed record Close(string Account) : ICommand<Bank>
{
    public void Apply(Bank state)
    {
        state.Accounts.Remove(Account, out long left);
        state.Accounts["reserve"] += left;
    }
}

internal sealed record Note(string Text) : ICommand<Bank>
{
    public void Apply(Bank state) => state.Notes.Add(Text);
}

internal sealed record Divide(double Dividend, double Divisor) : ICommand<Bank>
{
    public void Apply(Bank state) => state.Rate = Dividend / Divisor;
}

internal sealed record ReadClock : ICommand<Bank>
{
    public void Apply(Bank state) => state.Notes.Add($"{Stopwatch.GetTimestamp()}");
}

[JsonSerializable(typeof(Bank)), JsonSerializable(typeof(Transfer)), JsonSerializable(typeof(Close)), JsonSerializable(typeof(Note))]
[JsonSerializable(typeof(Divide)), JsonSerializable(typeof(ReadClock))]
internal sealed partial class BankJson : JsonSerializerContext;

/// <summary>A build that knows one command.</summary>
[JsonSerializable(typeof(Bank)), JsonSerializable(typeof(Transfer))]
internal sealed partial class OlderBankJson : JsonSerializerContext;
