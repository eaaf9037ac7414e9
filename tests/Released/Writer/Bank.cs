using System.Text.Json.Serialization;
using RaftKv.Objects;

namespace RaftKv.Released;

/// <summary>The state of a replicated object. Stored data depends on its shape and on the names of its commands.</summary>
internal sealed class Bank
{
    public Dictionary<string, long> Accounts { get; set; } = new() { ["reserve"] = 1_000 };

    public static string Describe(Bank bank) =>
        string.Join(' ', bank.Accounts.OrderBy(account => account.Key, StringComparer.Ordinal).Select(account => $"{account.Key}={account.Value}"));
}

/// <summary>Moves money. An overdraft throws after the first account was changed, so that the change must be undone.</summary>
internal sealed record Transfer(string From, string To, long Amount) : ICommand<Bank, long>
{
    public long Apply(Bank bank)
    {
        bank.Accounts[To] = bank.Accounts.GetValueOrDefault(To) + Amount;
        if (bank.Accounts.GetValueOrDefault(From) < Amount)
            throw new InvalidOperationException($"{From} has less than {Amount}.");
        return bank.Accounts[From] -= Amount;
    }
}

[JsonSerializable(typeof(Bank))]
[JsonSerializable(typeof(Transfer))]
internal sealed partial class BankJson : JsonSerializerContext;
