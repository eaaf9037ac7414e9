using RaftKv.Raft.Messages;
using RaftKv.Raft.Tests.Traces;

namespace RaftKv.Raft.Tests.Schedules;

/// <summary>Delivers, delays, duplicates, drops and corrupts messages.</summary>
internal sealed class Traffic(RandomGroup group)
{
    private const double Damaged = 0.02;
    private const int PicksMax = 8;

    private readonly Dictionary<Message, int> _due = new(ReferenceEqualityComparer.Instance);

    private List<Message> InFlight => group.World.InFlight;

    /// <summary>Delivers one message in flight, unless every pick is dropped or delayed.</summary>
    public void DeliverOne()
    {
        for (int pick = 0; pick < PicksMax && Pick() is { } message; pick++)
        {
            if (group.Random.Chance(group.Options.Loss))
                group.Run($"drop {MessageChoice.Words(group.World, message)}");
            else if (group.Random.Chance(Lag(message)))
                _due[message] = group.Commands.Count + 20 + group.Random.Next(200);
            else
            {
                Deliver(message);
                return;
            }
        }
    }

    /// <summary>Delivers the delayed messages that are due.</summary>
    public void DeliverLate()
    {
        if (_due.Count == 0)
            return;
        foreach (Message message in InFlight.Where(IsOverdue).ToArray())
        {
            _due.Remove(message);
            group.Run($"deliver {MessageChoice.Words(group.World, message)}");
        }
    }

    // The probability that a message is delayed.
    private double Lag(Message message) => group.Options.ScheduleBias != ScheduleBias.Lagging ? 0 : message is VoteRequest ? 0.5 : 0.2;

    private bool IsOverdue(Message message) =>
        _due.TryGetValue(message, out int due) && (due <= group.Commands.Count || IsForFormerReign(message));

    private bool IsForFormerReign(Message message) =>
        message is AppendResponse && group.World[message.To].Core is { Role: Role.Leader } core && core.Term > message.Term;

    private void Deliver(Message message)
    {
        string words = MessageChoice.Words(group.World, message);
        if (group.Options.Damage && group.Random.Chance(Damaged))
            group.Run($"garble {words} way={group.Random.Next(1000)}");
        bool returns = group.Options.ScheduleBias == ScheduleBias.Deposing && message is AppendResponse && group.Random.Chance(0.3);
        bool isKept = returns || group.Random.Chance(group.Options.Repeat);
        group.Run(isKept ? $"deliver {words} keep=on" : $"deliver {words}");
        // Delay a response until its leader has been deposed, and possibly re-elected.
        if (returns)
            _due[message] = group.Commands.Count + 50 + group.Random.Next(200);
    }

    private Message? Pick()
    {
        if (!group.Options.Reorder)
            return InFlight.Find(message => !_due.ContainsKey(message));
        if (InFlight.Count == 0)
            return null;
        Message picked = InFlight[group.Random.Next(InFlight.Count)];
        return _due.ContainsKey(picked) ? InFlight.Find(message => !_due.ContainsKey(message)) : picked;
    }
}
