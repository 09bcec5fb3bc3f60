//  keyv: the store for Keyv, for ES modules.
//  SPDX-License-Identifier: MPL-2.0
import { KeyvZgrid } from './lib/keyv.js';

export { KeyvZgrid };
export default KeyvZgrid;
