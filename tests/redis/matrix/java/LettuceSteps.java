// LettuceSteps: the program for Lettuce.
// SPDX-License-Identifier: MPL-2.0
import io.lettuce.core.RedisClient;
import java.util.Map;

public class LettuceSteps {
    public static void main(String[] arguments) {
        var addresses = String.join(",", Steps.ADDRESSES);
        var url = Steps.MASTER == null ? "redis://" + addresses : "redis-sentinel://" + addresses + "#" + Steps.MASTER;
        var commands = RedisClient.create(url).connect().sync();
        Steps.run(pairs -> commands.mset(Map.of(pairs[0], pairs[1], pairs[2], pairs[3])),
            keys -> commands.mget(keys).stream().map(pair -> pair.getValueOrElse("null")).toList());
    }
}
