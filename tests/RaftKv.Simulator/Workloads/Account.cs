using System.Runtime.InteropServices;
using RaftKv.Objects;

namespace RaftKv.Simulator.Workloads;

/// <summary>A replicated object that lists its deposits.</summary>
internal sealed class Account
{
    public List<Entry> Entries { get; init; } = [];

    internal readonly record struct Entry(int Id, int Amount);

    /// <summary>The only command. It returns the index of its entry.</summary>
    internal sealed record Deposit(int Id, int Fee) : ICommand<Account, int>
    {
        public int Apply(Account state)
        {
            state.Entries.Add(new Entry(Id, 100 - Fee));
            return state.Entries.Count - 1;
        }
    }

    /// <summary>A version of the application. The fee is part of its code, and not of the stored command.</summary>
    internal sealed class Build(int fee) : IObjectSerializer<Account>
    {
        public byte[] WriteState(Account state) => [.. MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(state.Entries))];

        public Account ReadState(ReadOnlySpan<byte> bytes) => new() { Entries = [.. MemoryMarshal.Cast<byte, Entry>(bytes)] };

        public byte[] WriteCommand(ICommand<Account> command) => BitConverter.GetBytes(((Deposit)command).Id);

        public ICommand<Account> ReadCommand(ReadOnlySpan<byte> bytes) => new Deposit(BitConverter.ToInt32(bytes), fee);
    }
}
